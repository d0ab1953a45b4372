import type { AssignedTopic, Assignor, Subscriber } from './assignor.ts'

/** Equal subscriptions need one pass. Long chains of overlapping ones may stay uneven. */
const PASSES_MAX = 32

/** How many of its topics a member compares before it gives up a partition. */
const CANDIDATES_MAX = 8

interface Seat {
  readonly team: Team
  readonly held: Map<Pool, number[]>
  load: number
  /** Its index in the team. */
  at: number
}

/** A topic with its subscribers. */
interface Pool {
  readonly topic: AssignedTopic
  readonly teams: Team[]
  readonly isKept: Uint8Array
}

/**
 * Evens out the number of partitions per member. A partition moves only to a subscriber that has at least two fewer.
 * With equal subscriptions, that is the fewest moves.
 */
export const assignUniformly: Assignor = (members, topics) => {
  const pools = new Map<string, Pool>()
  for (const [name, topic] of topics)
    pools.set(name, { topic, teams: [], isKept: new Uint8Array(topic.count) })
  const teams = new Map<string, Team>()
  const seats = members.map((member) => {
    const names = member.declared.topics
    const key = names.join()
    const team = teams.get(key) ?? new Team(names.flatMap((name) => pools.get(name) ?? []))
    teams.set(key, team)
    return team.add(member)
  })
  for (const team of teams.values()) team.sort()
  const wanted = [...pools.values()].filter((pool) => pool.teams.length > 0)
  for (const pool of wanted.sort((a, b) => a.teams.length - b.teams.length))
    for (let partition = 0; partition < pool.topic.count; partition++)
      if (!pool.isKept[partition]) give(lightestOf(pool), pool, partition)
  for (let pass = 0; pass < PASSES_MAX; pass++) if (!level(seats)) break
  return seats.map(({ held }) => new Map([...held].map(([{ topic }, partitions]) => [topic.id, partitions])))
}

/** Members with equal subscriptions, by rising load. */
class Team {
  readonly #seats: Seat[] = []
  readonly #poolsById: ReadonlyMap<string, Pool>

  constructor(pools: readonly Pool[]) {
    this.#poolsById = new Map(pools.map((pool) => [pool.topic.id, pool]))
    for (const { teams } of pools) teams.push(this)
  }

  get lightest(): Seat {
    return this.#seats[0] as Seat
  }

  /** The member keeps what it may still have. Call `sort` after the last one. */
  add({ target }: Subscriber): Seat {
    const seat: Seat = { team: this, held: new Map(), load: 0, at: 0 }
    for (const [topicId, partitions] of target) {
      const pool = this.#poolsById.get(topicId)
      if (!pool) continue
      const kept = partitions.filter((partition) => partition < pool.topic.count)
      for (const partition of kept) pool.isKept[partition] = 1
      if (kept.length > 0) seat.held.set(pool, kept)
      seat.load += kept.length
    }
    this.#seats.push(seat)
    return seat
  }

  sort(): void {
    for (const [at, seat] of this.#seats.sort((a, b) => a.load - b.load).entries()) seat.at = at
  }

  /** Keeps the order by a swap with the farthest seat of equal load in that direction. */
  changeLoad(seat: Seat, by: 1 | -1): void {
    const seats = this.#seats
    let at = seat.at
    for (let step = 1 << (31 - Math.clz32(seats.length)); step > 0; step >>= 1) {
      const next = at + by * step
      if (next >= 0 && seats[next]?.load === seat.load) at = next
    }
    const other = seats[at] as Seat
    other.at = seat.at
    seats[other.at] = other
    seat.at = at
    seats[at] = seat
    seat.load += by
  }
}

function lightestOf({ teams }: Pool): Seat {
  return teams.reduce((best, team) => (team.lightest.load < best.lightest.load ? team : best)).lightest
}

function give(seat: Seat, pool: Pool, partition: number): void {
  if (!seat.held.get(pool)?.push(partition)) seat.held.set(pool, [partition])
  seat.team.changeLoad(seat, 1)
}

/** Lowers the highest loads one step at a time. Returns whether a partition has moved. */
function level(seats: readonly Seat[]): boolean {
  const waiting = [...seats].sort((a, b) => a.load - b.load)
  const lowest = waiting[0]?.load ?? 0
  let donors: Seat[] = []
  let hasMoved = false
  for (let load = waiting.at(-1)?.load ?? 0; load > lowest + 1; load--) {
    while ((waiting.at(-1)?.load ?? 0) >= load) donors.push(waiting.pop() as Seat)
    donors = donors.filter(donate)
    hasMoved ||= donors.length > 0
  }
  return hasMoved
}

/** Prefers a topic of which the receiver has little, so that single topics are spread too. */
function donate(donor: Seat): boolean {
  const candidates: { pool: Pool; partitions: number[]; receiver: Seat; lead: number }[] = []
  for (const [pool, partitions] of donor.held) {
    const receiver = lightestOf(pool)
    if (receiver.load + 2 > donor.load) continue
    const lead = partitions.length - (receiver.held.get(pool)?.length ?? 0)
    if (candidates.push({ pool, partitions, receiver, lead }) === CANDIDATES_MAX) break
  }
  if (candidates.length === 0) return false
  const best = candidates.reduce((most, each) => (each.lead > most.lead ? each : most))
  give(best.receiver, best.pool, best.partitions.pop() as number)
  donor.team.changeLoad(donor, -1)
  // the next call begins with other topics
  for (const { partitions, pool } of candidates) {
    donor.held.delete(pool)
    if (partitions.length > 0) donor.held.set(pool, partitions)
  }
  return true
}
