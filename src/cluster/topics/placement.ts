import { javaHashCode } from '../../protocol/bytes/java-hash.ts'
import type { GroupEntry } from '../../protocol/catalogue/groups.ts'

/** A new topic gets so many groups at most. */
export const PLACED_GROUPS_MAX = 8

export function takesQueues(group: GroupEntry | undefined): boolean {
  return group?.state === 'active' && group.takesTopics
}

/**
 * The groups that can get queues of a topic, best first. Rendezvous hashing gives each group an equal share of the new
 * topics, without counting the existing ones.
 */
export function rankedGroups(topic: string, groups: Iterable<readonly [string, GroupEntry]>): string[] {
  const seed = mixed(javaHashCode(topic))
  return [...groups]
    .filter(([, group]) => takesQueues(group))
    .map(([name]) => ({ name, score: mixed(seed + mixed(javaHashCode(name))) }))
    .sort((one, other) => other.score - one.score)
    .map(({ name }) => name)
}

/**
 * Chooses a group for each new partition, so that the groups get equally many. Those of one group are consecutive.
 * @param ranked at least one
 * @param present the groups of the existing partitions
 */
export function evenGroups(
  ranked: readonly string[],
  present: readonly string[],
  addedCount: number,
): string[] {
  const loads = ranked.map((group) => ({ group, count: present.filter((each) => each === group).length }))
  return Array.from({ length: addedCount }, () => {
    const least = loads.reduce((best, each) => (each.count < best.count ? each : best))
    least.count++
    return least.group
  }).sort()
}

/** The finalizer of MurmurHash3. Names often differ only in their last character. */
function mixed(hash: number): number {
  const first = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35)
  return second ^ (second >>> 16)
}
