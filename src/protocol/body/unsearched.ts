/** The remark of a query by key that has left out messages in the bucket. RocketMQ's response has no field for that. */
export function unsearchedRemark(untilMs: number, reason: string): string {
  return `messages in the bucket up to ${new Date(untilMs).toISOString()} were not searched: ${reason}`
}

/** Finds such a remark in a text. */
export function unsearchedIn(text = ''): { readonly untilMs: number; readonly remark: string } | undefined {
  const [remark, time = ''] = /messages in the bucket up to (\S+) were not searched: .*/.exec(text) ?? []
  return remark === undefined ? undefined : { untilMs: Date.parse(time), remark }
}
