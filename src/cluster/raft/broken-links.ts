import type { MemberLinks } from '../../replication/raft/links/member-report.ts'

/** Two members without a connection. Both run, because a third one, the witness, is connected to them. */
export interface BrokenLink {
  readonly ends: readonly [string, string]
  readonly witness: string
  /** The leader that the witness follows. Empty if it has none. */
  readonly leader: string
}

/** @param known the links of this member and of those that are connected to it, by name */
export function brokenLinksIn(known: ReadonlyMap<string, MemberLinks>): BrokenLink[] {
  return [...known].flatMap(([witness, { heard, leader }]) =>
    heard.flatMap((one) =>
      (known.get(one)?.lost ?? [])
        .filter((other) => heard.includes(other))
        .map((other): BrokenLink => ({ ends: one < other ? [one, other] : [other, one], witness, leader })),
    ),
  )
}

/** The end that suffers: the one that does not lead, or else the second one. */
export function cutOffEnd({ ends: [first, second], leader }: BrokenLink): string {
  return second === leader ? first : second
}

export function linkText({ ends, witness }: BrokenLink): string {
  return `${ends.join(' and ')} cannot reach each other, although both reach ${witness}. Repair the network between their machines`
}
