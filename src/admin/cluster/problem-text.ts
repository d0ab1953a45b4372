/** The problem text for a slave whose brokerName differs from that of the group whose log it has copied. */
export function newNameProblem(groupBefore: string, address: string): string {
  return (
    `it has the messages of ${groupBefore}, but another brokerName now. ` +
    `If that is a mistake, correct brokerName in the settings of ${address}, and restart it. If the whole group has a new name, start its master`
  )
}

/** Splits a broker's problem text into the reason (first sentence) and the advice (the rest). */
export function partsOfProblem(problem: string): {
  readonly reason: string
  readonly advice: string | undefined
} {
  const end = problem.search(/\. (?=[A-Z])/)
  if (end < 0) return { reason: problem, advice: undefined }
  return { reason: problem.slice(0, end), advice: problem.slice(end + 2) }
}
