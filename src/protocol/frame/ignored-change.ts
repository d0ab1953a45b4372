import type { Response } from './request.ts'

const IS_IGNORED_FIELD = 'isIgnored'

/**
 * The response of a slave that ignores a change because its master replicates it. It reports success, because
 * RocketMQ's tools also send user changes and topic deletions to slaves, and stop at the first error.
 */
export function ignoredChange(what: string): Response {
  const remark = `this broker is a slave, and copies ${what} from its master: change them there`
  return { remark, extFields: { [IS_IGNORED_FIELD]: 'true' } }
}

/** Why a slave has ignored the change; undefined if it was applied. */
export function reasonIfIgnored({
  extFields,
  remark,
}: Pick<Response, 'extFields'> & { readonly remark?: string | undefined }): string | undefined {
  return extFields?.[IS_IGNORED_FIELD] === 'true' ? remark : undefined
}
