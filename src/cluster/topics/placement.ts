import { javaHashCode } from '../../protocol/bytes/java-hash.ts'
import type { GroupEntry } from '../../protocol/catalogue/groups.ts'

/** Maximum number of broker groups on which a new topic is placed. */
export const PLACED_GROUPS_MAX = 8

export function takesQueues(group: GroupEntry | undefined): boolean {
  return group?.state === 'active' && group.takesTopics
}

/**
 * Returns the groups that can get a topic's queues, best first. Rendezvous hashing spreads new topics evenly, without
 * counting the existing ones.
 */
export function rankedGroups(topic: string, groups: Iterable<readonly [string, GroupEntry]>): string[] {
  const seed = mixHash(javaHashCode(topic))
  return [...groups]
    .filter(([, group]) => takesQueues(group))
    .map(([name]) => ({ name, score: mixHash(seed + mixHash(javaHashCode(name))) }))
    .sort((one, other) => other.score - one.score)
    .map(({ name }) => name)
}

/**
 * Chooses a broker group for each new partition, so that all get equally many. A group's partitions are consecutive.
 * @param ranked at least one group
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

/** Mixes a hash with MurmurHash3's finalizer, because names often differ only in their last character. */
function mixHash(hash: number): number {
  const first = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35)
  return second ^ (second >>> 16)
}
