import { utcText } from '../../base/host/utc-text.ts'

/** Formats the remark of a key query that skipped messages in the bucket. RocketMQ's response has no such field. */
export function unsearchedRemark(untilMs: number, reason: string): string {
  return `messages in the bucket up to ${utcText(untilMs)} (${untilMs}) were not searched: ${reason}`
}

/** Parses an `unsearchedRemark` out of a text. Undefined if the text has none. */
export function unsearchedIn(text = ''): { readonly untilMs: number; readonly remark: string } | undefined {
  const [remark, time = ''] =
    /messages in the bucket up to \S+ \((\d+)\) were not searched: .*/.exec(text) ?? []
  return remark === undefined ? undefined : { untilMs: Number(time), remark }
}
