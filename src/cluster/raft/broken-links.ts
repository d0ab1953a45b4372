import type { MemberLinks } from '../../replication/raft/links/member-report.ts'

/** Two members that cannot reach each other. Both run, because a third one, the witness, reaches them. */
export interface BrokenLink {
  readonly ends: readonly [string, string]
  readonly witness: string
  /** The leader that the witness follows. Empty if it has none. */
  readonly leader: string
}

/** @param known the connection reports of this member and of the connected ones, by name */
export function brokenLinksIn(known: ReadonlyMap<string, MemberLinks>): BrokenLink[] {
  return [...known].flatMap(([witness, { heard, leader }]) =>
    heard.flatMap((one) =>
      (known.get(one)?.lost ?? [])
        .filter((other) => heard.includes(other))
        .map((other): BrokenLink => ({ ends: one < other ? [one, other] : [other, one], witness, leader })),
    ),
  )
}

/** Returns the member that a broken link cuts off: the one that does not lead, or else the second. */
export function cutOffEnd({ ends: [first, second], leader }: BrokenLink): string {
  return second === leader ? first : second
}

export function linkText({ ends, witness }: BrokenLink): string {
  return `${ends.join(' and ')} cannot reach each other, although both reach ${witness}. Repair the network between their machines`
}
