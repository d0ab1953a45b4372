/** Number of voters that a Raft group with this many needs. */
export function majorityOf(voterCount: number): number {
  return Math.floor(voterCount / 2) + 1
}
