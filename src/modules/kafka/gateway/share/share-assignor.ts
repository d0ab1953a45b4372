/** Members per partition: enough that a slow or dead one blocks nothing, but few, as each record wakes them all. */
const MEMBERS_PER_PARTITION = 8

/** Returns the partitions of each subscriber of a topic. Every subscriber gets one, and small groups share all. */
export function assignSharePartitions(memberCount: number, partitionCount: number): number[][] {
  const byMember = Array.from({ length: memberCount }, (): number[] => [])
  const sharers = Math.min(
    memberCount,
    Math.max(MEMBERS_PER_PARTITION, Math.ceil(memberCount / partitionCount)),
  )
  for (let partition = 0; partition < partitionCount; partition++) {
    const first = Math.floor((partition * memberCount) / partitionCount)
    for (let index = first; index < first + sharers; index++) byMember[index % memberCount]?.push(partition)
  }
  return byMember
}
