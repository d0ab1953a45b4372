import type { FaultyDisk } from '#ternmq/base/host/simulated/faulty-disk.ts'
import type { Logger } from '#ternmq/base/host.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { KafkaData, type Producers } from './kafka-data.ts'
import { fillQueue } from './queue-data.ts'
import { ADMIN, Replicas, type Shape } from './replicas.ts'
import { fillRocketmq, ROUNDS, TOPICS } from './rocketmq-data.ts'
import { sortLog } from './sorted-data.ts'
import { fillTables, tablesOf } from './table-data.ts'

/** How the processes have ended. A kill leaves changes in journals, and a stop in the files themselves. */
export const ENDINGS = ['killed', 'stopped'] as const

export type Ending = (typeof ENDINGS)[number]

/** The index of the machine that leads at the end. */
export const LEADER = 1

/** When each round begins. `messageDelayLevel` depends on it. */
const ROUND_MS = [10_000, 30_000, 50_000] as const

/** The disks of filled replicas, by machine. Each cell gets copies. */
export interface StoreImages extends Readonly<Record<Ending, readonly FaultyDisk[]>> {
  readonly shape: Shape
  /** The disks at several earlier times. */
  readonly earlier: readonly (readonly FaultyDisk[])[]
  readonly producers: readonly Producers[]
  readonly tables: readonly string[]
  /** The content of their bucket, if they have one. */
  readonly objects: Readonly<Record<Ending, ReadonlyMap<string, Buffer>>> | undefined
}

/** Fills replicas in three rounds, with checkpoints and a leader change between them. */
export async function buildImages(
  shape: Shape,
  log: Logger,
  { isSorted = false, isTiered = false } = {},
): Promise<StoreImages> {
  const replicas = new Replicas(shape, { seed: shape, log, objects: isTiered ? new Map() : undefined })
  const { clock, machines } = replicas
  const leader = machines[LEADER] as ServerMachine
  const copies = (): FaultyDisk[] => machines.map(({ disk }) => disk.copy())
  const earlier: FaultyDisk[][] = []
  const producers: Producers[] = []
  const fill = async (round: number): Promise<void> => {
    const client = await replicas.connect(ADMIN)
    if (round === 0) for (const topic of TOPICS) await client.admin.createTopic({ topic, queueCount: 1 })
    // the open transactions of Kafka hold all later files
    const sorts = isSorted && round === 0
    if (sorts) await sortLog(client, replicas, 'JunkBefore')
    if (sorts) earlier.push(copies())
    await fillRocketmq(client, replicas, round)
    await fillQueue(replicas, round)
    if (sorts) await sortLog(client, replicas, 'JunkAfter')
    earlier.push(copies())
    await fillTables(client, replicas, round)
    producers.push(await new KafkaData(replicas).fill(round))
  }
  await replicas.startNamesrv()
  for (const machine of machines) machine.start()
  for (const round of ROUNDS) {
    await clock.advance(ROUND_MS[round] - clock.monoMs())
    earlier.push(copies())
    await replicas.finish(`round ${round}`, fill(round))
    await clock.advance(3500)
    for (const { system } of round < 2 ? machines : [])
      await replicas.finish('scrubbing', Promise.resolve(system?.broker?.store.scrubber.runPass()))
    if (round === 0) await replicas.handTo(leader)
    // a client that closes would give back the messages that it has popped
    replicas.clientMachine.crashAs('kill')
  }
  await replicas.until(() => replicas.problem)
  const [killed, tables] = [copies(), tablesOf(leader)]
  const objectsAtKill = new Map(replicas.bucket.objects)
  const others = machines.filter((machine) => machine !== leader)
  // a Raft leader would hand over, and a master needs its slave until it has stopped
  for (const { system } of shape === 'group' ? [...others, leader] : [leader, ...others])
    await replicas.finish('the stop', Promise.resolve(system?.close()))
  const objects = isTiered ? { killed: objectsAtKill, stopped: replicas.bucket.objects } : undefined
  return { shape, objects, earlier, producers, tables, killed, stopped: copies() }
}
