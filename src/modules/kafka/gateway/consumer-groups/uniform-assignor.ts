import type { AssignedTopic, Assignor, Subscriber } from './assignor.ts'

/** Maximum balancing passes. Equal subscriptions need one; long chains of overlapping ones may stay uneven. */
const PASSES_MAX = 32

/** How many of its topics a member considers when it chooses a partition to give up. */
const CANDIDATES_MAX = 8

interface MemberLoad {
  readonly team: EqualSubscribers
  readonly held: Map<SubscribedTopic, number[]>
  load: number
  /** The member's index in the load-sorted list of the members with the same subscription. */
  at: number
}

/** A topic with its subscribers. */
interface SubscribedTopic {
  readonly topic: AssignedTopic
  readonly teams: EqualSubscribers[]
  readonly isKept: Uint8Array
}

/**
 * Evens out the number of partitions per member. A partition moves only to a subscriber that has at least two fewer.
 * With equal subscriptions, this gives the fewest possible moves.
 */
export const assignUniformly: Assignor = (members, topics) => {
  const pools = new Map<string, SubscribedTopic>()
  for (const [name, topic] of topics)
    pools.set(name, { topic, teams: [], isKept: new Uint8Array(topic.count) })
  const teams = new Map<string, EqualSubscribers>()
  const seats = members.map((member) => {
    const names = member.declared.topics
    const key = names.join()
    const team = teams.get(key) ?? new EqualSubscribers(names.flatMap((name) => pools.get(name) ?? []))
    teams.set(key, team)
    return team.add(member)
  })
  for (const team of teams.values()) team.sort()
  const wanted = [...pools.values()].filter((pool) => pool.teams.length > 0)
  for (const pool of wanted.sort((a, b) => a.teams.length - b.teams.length))
    for (let partition = 0; partition < pool.topic.count; partition++)
      if (!pool.isKept[partition]) assignPartition(leastLoadedSubscriberOf(pool), pool, partition)
  for (let pass = 0; pass < PASSES_MAX; pass++) if (!balanceLoads(seats)) break
  return seats.map(({ held }) => new Map([...held].map(([{ topic }, partitions]) => [topic.id, partitions])))
}

/** Members with equal subscriptions, sorted by ascending partition count. */
class EqualSubscribers {
  readonly #members: MemberLoad[] = []
  readonly #topicsById: ReadonlyMap<string, SubscribedTopic>

  constructor(pools: readonly SubscribedTopic[]) {
    this.#topicsById = new Map(pools.map((pool) => [pool.topic.id, pool]))
    for (const { teams } of pools) teams.push(this)
  }

  get leastLoaded(): MemberLoad {
    return this.#members[0] as MemberLoad
  }

  /** Adds a member, which keeps the still valid partitions of its last target. Call `sort` after the last one. */
  add({ target }: Subscriber): MemberLoad {
    const seat: MemberLoad = { team: this, held: new Map(), load: 0, at: 0 }
    for (const [topicId, partitions] of target) {
      const pool = this.#topicsById.get(topicId)
      if (!pool) continue
      const kept = partitions.filter((partition) => partition < pool.topic.count)
      for (const partition of kept) pool.isKept[partition] = 1
      if (kept.length > 0) seat.held.set(pool, kept)
      seat.load += kept.length
    }
    this.#members.push(seat)
    return seat
  }

  sort(): void {
    for (const [at, seat] of this.#members.sort((a, b) => a.load - b.load).entries()) seat.at = at
  }

  /** Changes a member's partition count by one, and keeps the member list sorted by count with a single swap. */
  changeLoad(seat: MemberLoad, by: 1 | -1): void {
    const seats = this.#members
    let at = seat.at
    for (let step = 1 << (31 - Math.clz32(seats.length)); step > 0; step >>= 1) {
      const next = at + by * step
      if (next >= 0 && seats[next]?.load === seat.load) at = next
    }
    const other = seats[at] as MemberLoad
    other.at = seat.at
    seats[other.at] = other
    seat.at = at
    seats[at] = seat
    seat.load += by
  }
}

function leastLoadedSubscriberOf({ teams }: SubscribedTopic): MemberLoad {
  return teams.reduce((best, team) => (team.leastLoaded.load < best.leastLoaded.load ? team : best))
    .leastLoaded
}

function assignPartition(seat: MemberLoad, pool: SubscribedTopic, partition: number): void {
  if (!seat.held.get(pool)?.push(partition)) seat.held.set(pool, [partition])
  seat.team.changeLoad(seat, 1)
}

/** Moves partitions away from the most loaded members, one load level at a time. @returns whether any moved */
function balanceLoads(seats: readonly MemberLoad[]): boolean {
  const waiting = [...seats].sort((a, b) => a.load - b.load)
  const lowest = waiting[0]?.load ?? 0
  let donors: MemberLoad[] = []
  let hasMoved = false
  for (let load = waiting.at(-1)?.load ?? 0; load > lowest + 1; load--) {
    while ((waiting.at(-1)?.load ?? 0) >= load) donors.push(waiting.pop() as MemberLoad)
    donors = donors.filter(moveOnePartition)
    hasMoved ||= donors.length > 0
  }
  return hasMoved
}

/** Moves one partition to a less loaded member, preferring a topic of which that member has few partitions. */
function moveOnePartition(donor: MemberLoad): boolean {
  const candidates: { pool: SubscribedTopic; partitions: number[]; receiver: MemberLoad; lead: number }[] = []
  for (const [pool, partitions] of donor.held) {
    const receiver = leastLoadedSubscriberOf(pool)
    if (receiver.load + 2 > donor.load) continue
    const lead = partitions.length - (receiver.held.get(pool)?.length ?? 0)
    if (candidates.push({ pool, partitions, receiver, lead }) === CANDIDATES_MAX) break
  }
  if (candidates.length === 0) return false
  const best = candidates.reduce((most, each) => (each.lead > most.lead ? each : most))
  assignPartition(best.receiver, best.pool, best.partitions.pop() as number)
  donor.team.changeLoad(donor, -1)
  // Move these topics to the end of the map, so that the next call begins with other topics.
  for (const { partitions, pool } of candidates) {
    donor.held.delete(pool)
    if (partitions.length > 0) donor.held.set(pool, partitions)
  }
  return true
}
