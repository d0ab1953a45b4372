import type { MemberLinks } from '../../replication/raft/links/member-report.ts'

/** Two members that cannot reach each other, although both run: a third member, the witness, reaches both. */
export interface BrokenLink {
  readonly ends: readonly [string, string]
  readonly witness: string
  /** The leader that the witness follows. Empty if it has none. */
  readonly leader: string
}

/** Finds the pairs of members that cannot reach each other. @param known each member's connection report, by name */
export function brokenLinksIn(known: ReadonlyMap<string, MemberLinks>): BrokenLink[] {
  return [...known].flatMap(([witness, { heard, leader }]) =>
    heard.flatMap((one) =>
      (known.get(one)?.lost ?? [])
        .filter((other) => heard.includes(other))
        .map((other): BrokenLink => ({ ends: one < other ? [one, other] : [other, one], witness, leader })),
    ),
  )
}

/** Returns the member that a broken link cuts off: the one that is not the leader, or the second if neither leads. */
export function cutOffEnd({ ends: [first, second], leader }: BrokenLink): string {
  return second === leader ? first : second
}

export function linkText({ ends, witness }: BrokenLink): string {
  return `${ends.join(' and ')} cannot reach each other, although both reach ${witness}. Repair the network between their machines`
}
