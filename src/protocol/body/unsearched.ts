import { utcText } from '../../base/host/utc-text.ts'

/** The remark of a query by key that has left out messages in the bucket. RocketMQ's response has no field for that. */
export function unsearchedRemark(untilMs: number, reason: string): string {
  return `messages in the bucket up to ${utcText(untilMs)} (${untilMs}) were not searched: ${reason}`
}

/** Finds such a remark in a text. */
export function unsearchedIn(text = ''): { readonly untilMs: number; readonly remark: string } | undefined {
  const [remark, time = ''] =
    /messages in the bucket up to \S+ \((\d+)\) were not searched: .*/.exec(text) ?? []
  return remark === undefined ? undefined : { untilMs: Number(time), remark }
}
