/** The quorum of a Raft group with this many voters. */
export function majorityOf(voterCount: number): number {
  return Math.floor(voterCount / 2) + 1
}
