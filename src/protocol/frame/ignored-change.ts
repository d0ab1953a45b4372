import type { Response } from './request.ts'

const IS_IGNORED = 'isIgnored'

/**
 * A slave's response to a change that it ignores, because it gets it from its master. It is a success: RocketMQ's tools
 * send user changes and topic deletions to slaves too, and stop at the first error.
 */
export function ignoredChange(what: string): Response {
  const remark = `this broker is a slave, and copies ${what} from its master: change them there`
  return { remark, extFields: { [IS_IGNORED]: 'true' } }
}

/** Why a slave has ignored the change; undefined if it was applied. */
export function reasonIfIgnored({
  extFields,
  remark,
}: Pick<Response, 'extFields'> & { readonly remark?: string | undefined }): string | undefined {
  return extFields?.[IS_IGNORED] === 'true' ? remark : undefined
}
