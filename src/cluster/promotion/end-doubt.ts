/** What a strict master knows about the end of its log when it starts. */
export interface EndEvidence {
  /** `promotion`: the store was that of a slave, and no command has checked it. */
  readonly after: 'kill' | 'powerLoss' | 'promotion'
  /** With this broker. */
  readonly replicaCount: number
  readonly inSyncReplicas: number
  /** Slaves with messages that have reported their end. */
  readonly answeredCount: number
  /** Those of them that have caught up since their start. The others may have lost what they had confirmed. */
  readonly sureCount: number
}

/** Whether an acknowledged message may be only at replicas that have not responded. */
export function isEndInDoubt(evidence: EndEvidence): boolean {
  const { after, answeredCount, inSyncReplicas, replicaCount, sureCount } = evidence
  if (answeredCount >= replicaCount - 1) return false
  // a kill alone loses nothing, and must not stop a group that has enough slaves for its sends
  if (after === 'kill') return answeredCount === 0
  return sureCount === 0 || sureCount + inSyncReplicas <= replicaCount
}
