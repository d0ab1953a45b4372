import { utcText } from '../../base/host/utc-text.ts'

/** Formats the response remark that says that a key query did not search older messages in the bucket. */
export function unsearchedRemark(untilMs: number, reason: string): string {
  return `messages in the bucket up to ${utcText(untilMs)} (${untilMs}) were not searched: ${reason}`
}

/** Finds the remark that a key query skipped messages in the bucket. Undefined if the text has none. */
export function findUnsearchedRemark(
  text = '',
): { readonly untilMs: number; readonly remark: string } | undefined {
  const [remark, time = ''] =
    /messages in the bucket up to \S+ \((\d+)\) were not searched: .*/.exec(text) ?? []
  return remark === undefined ? undefined : { untilMs: Number(time), remark }
}
