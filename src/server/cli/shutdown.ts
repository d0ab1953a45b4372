import { errnoOf, MqError } from '../../base/errors.ts'
import type { LockWorld } from '../../base/host/lock/lock-world.ts'
import { RealLockWorld } from '../../base/host/real/real-lock-world.ts'
import { type RecordedServer, recordsDirOf, type ServerPart, ServerRecords } from './server-records.ts'

/** A server ends itself after 10 s, the leader of a Raft group after `raftLingerMs` more. */
const END_MS_MAX = 120_000
const POLL_MS = 20

/**
 * Stops the servers of this user that run a part, and waits until they have ended.
 * @throws MqError notFound if there is none
 */
export async function shutdown(part: ServerPart): Promise<void> {
  const world = new RealLockWorld()
  const dir = recordsDirOf(process.env)
  const servers = (await new ServerRecords(world, dir).running()).filter(({ parts }) => parts.includes(part))
  if (servers.length === 0)
    throw new MqError(
      'notFound',
      `this user runs no ${part === 'broker' ? 'broker' : 'NameServer'} of TernMQ on this machine: ${dir} lists none. ` +
        'A service is stopped by its manager, for example systemctl stop',
    )
  await Promise.all(
    servers.map(async (server) => {
      const name = `process ${server.owner.pid} (${server.about})`
      const problem = await stop(world, server)
      if (problem === undefined) process.stdout.write(`Stopped ${name}.\n`)
      else {
        process.stderr.write(`ternmq: ${name} ${problem}\n`)
        process.exitCode = 1
      }
    }),
  )
}

/** @returns why it has not ended */
async function stop(world: LockWorld, { isCertain, owner }: RecordedServer): Promise<string | undefined> {
  // never certain on Windows, where a signal would also end the process without a clean stop
  if (!isCertain) return 'cannot be stopped safely on this system: press Ctrl+C in its terminal'
  try {
    process.kill(owner.pid, 'SIGTERM')
  } catch (error) {
    if (errnoOf(error) !== 'ESRCH') throw error
  }
  const untilMs = world.monoMs() + END_MS_MAX
  while (world.isProcess(owner)) {
    if (world.monoMs() > untilMs)
      return `still runs after ${END_MS_MAX / 1000} s. Check its log, or end it: kill -9 ${owner.pid}`
    await world.pause(POLL_MS)
  }
  return undefined
}
