import { createHash } from 'node:crypto'
import { MqError } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import { compareMessageQueues, type MessageQueue, messageQueueText } from './message-queue.ts'

/** Input of a rebalance: all queues of a topic and all clients of the group. */
export interface QueueAllocation {
  readonly clientId: string
  readonly queues: readonly MessageQueue[]
  readonly clientIds: readonly string[]
}

/**
 * Returns the queues that one client of a group consumes. Every client calculates this
 * independently from the same lists. So all clients must use the same strategy and the same order:
 * queues by topic, broker and id, clients by name.
 */
export type AllocateStrategy = (allocation: QueueAllocation) => MessageQueue[]

/** Default number of virtual nodes per client in `allocateByConsistentHash`. */
export const VIRTUAL_NODES_DEFAULT = 10

/**
 * Assigns contiguous blocks of queues. If they cannot be divided evenly, the first clients get one
 * more (`AVG`, the default).
 */
export function allocateAveragely(allocation: QueueAllocation): MessageQueue[] {
  const { index, clientCount, queues } = sortedAllocation(allocation)
  if (index < 0) return []
  const [share, extra] = [Math.floor(queues.length / clientCount), queues.length % clientCount]
  const start = index * share + Math.min(index, extra)
  return queues.slice(start, start + share + (index < extra ? 1 : 0))
}

/** Assigns queue i to client i modulo the number of clients (`AVG_BY_CIRCLE`). */
export function allocateByCircle(allocation: QueueAllocation): MessageQueue[] {
  const { index, clientCount, queues } = sortedAllocation(allocation)
  return queues.filter((_, position) => position % clientCount === index)
}

/** Always returns the configured queues (`CONFIG`). */
export function allocateByConfig(configured: readonly MessageQueue[]): AllocateStrategy {
  return () => [...configured]
}

/**
 * Assigns the queues of brokers in the given rooms, whose names have the form `room@broker`
 * (`MACHINE_ROOM`). The clients get contiguous blocks of equal size. The queues that remain at the
 * end are assigned to the first clients, one each.
 */
export function allocateByMachineRoom(rooms: ReadonlySet<string>): AllocateStrategy {
  return (allocation) => {
    const { index, clientCount, queues } = sortedAllocation(allocation)
    if (index < 0) return []
    const near = queues.filter(({ brokerName }) => {
      const parts = brokerName.split('@')
      return parts.length === 2 && rooms.has(parts[0] ?? '')
    })
    const share = Math.floor(near.length / clientCount)
    const rest = near[index + share * clientCount]
    return [...near.slice(share * index, share * (index + 1)), ...(rest === undefined ? [] : [rest])]
  }
}

/** Machine rooms of queues and clients, for `allocateNearby`. */
export interface MachineRooms {
  roomOfQueue(queue: MessageQueue): string
  roomOfClient(clientId: string): string
}

/**
 * Assigns queues to clients in the same room, using another strategy. Queues in rooms without a
 * client are distributed to all clients (`MACHINE_ROOM_NEARBY`).
 */
export function allocateNearby(rooms: MachineRooms, strategy: AllocateStrategy): AllocateStrategy {
  return (allocation) => {
    if (sortedAllocation(allocation).index < 0) return []
    const queuesByRoom = groupBy(allocation.queues, (queue) => roomOf('queue', rooms.roomOfQueue(queue)))
    const clientsByRoom = groupBy(allocation.clientIds, (id) => roomOf('client', rooms.roomOfClient(id)))
    const ownRoom = rooms.roomOfClient(allocation.clientId)
    const allocated: MessageQueue[] = []
    for (const [room, queues] of [...queuesByRoom].sort(([left], [right]) => (left < right ? -1 : 1))) {
      const clientIds = clientsByRoom.get(room) ?? allocation.clientIds
      if (room === ownRoom || !clientsByRoom.has(room)) {
        pushAll(allocated, strategy({ ...allocation, queues, clientIds }))
      }
    }
    return allocated
  }
}

/**
 * Assigns each queue to the next client on a ring of MD5 hashes (`CONSISTENT_HASH`). A new client
 * takes only a few queues from the others.
 */
export function allocateByConsistentHash(virtualNodes: number = VIRTUAL_NODES_DEFAULT): AllocateStrategy {
  return (allocation) => {
    if (sortedAllocation(allocation).index < 0) return []
    const owners = new Map<number, string>()
    for (const id of allocation.clientIds) {
      for (let node = 0; node < virtualNodes; node++) owners.set(ringPosition(`${id}-${node}`), id)
    }
    const ring = [...owners.keys()].sort((left, right) => left - right)
    return sortedAllocation(allocation).queues.filter((queue) => {
      const position = ringPosition(messageQueueText(queue))
      const next = ring.find((candidate) => candidate >= position) ?? ring[0]
      return next !== undefined && owners.get(next) === allocation.clientId
    })
  }
}

/** Strategies without parameters, by the names used in requests. */
export const allocateStrategies: ReadonlyMap<string, AllocateStrategy> = new Map([
  ['AVG', allocateAveragely],
  ['AVG_BY_CIRCLE', allocateByCircle],
  ['CONSISTENT_HASH', allocateByConsistentHash()],
])

function sortedAllocation({ clientId, queues, clientIds }: QueueAllocation) {
  const clients = [...clientIds].sort()
  return {
    index: clients.indexOf(clientId),
    clientCount: clients.length,
    queues: [...queues].sort(compareMessageQueues),
  }
}

function ringPosition(text: string): number {
  return createHash('md5').update(text).digest().readUInt32BE(0)
}

function roomOf(what: 'queue' | 'client', room: string): string {
  if (room === '') throw new MqError('invalidParameter', `the ${what} has no machine room`)
  return room
}

function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>()
  for (const item of items) {
    const group = groups.get(keyOf(item))
    if (group === undefined) groups.set(keyOf(item), [item])
    else group.push(item)
  }
  return groups
}
