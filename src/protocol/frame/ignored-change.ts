import type { Response } from './request.ts'

const IS_IGNORED = 'isIgnored'

/**
 * Response of a slave to a change that it gets from its master. RocketMQ's tools send changes of
 * users, and deletions of topics, to masters and slaves, and stop at the first error. So this is a
 * success for them.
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
