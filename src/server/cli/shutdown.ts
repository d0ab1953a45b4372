import { errnoOf, MqError } from '../../base/errors.ts'
import type { LockEnvironment } from '../../base/host/lock/lock-environment.ts'
import { RealLockEnvironment } from '../../base/host/real/real-lock-environment.ts'
import { type RecordedServer, recordsDirOf, type ServerPart, ServerRecords } from './server-records.ts'

/** How long to wait for a server to exit. It exits by itself after 10 s, plus `raftLingerMs` for a Raft leader. */
const EXIT_WAIT_MS = 120_000
const POLL_MS = 20

/**
 * Stops this user's processes that run a broker or a NameServer (`part`), and waits until they have exited.
 * @throws MqError notFound if there is none
 */
export async function shutdown(part: ServerPart): Promise<void> {
  const world = new RealLockEnvironment()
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

/**
 * Sends SIGTERM to a server, and waits for its exit.
 * @returns why it has not exited, or undefined on success
 */
async function stop(
  world: LockEnvironment,
  { isCertain, owner }: RecordedServer,
): Promise<string | undefined> {
  // Send no signal if the pid may have been reused. That is always so on Windows, where a signal also kills at once.
  if (!isCertain) return 'cannot be stopped safely on this system: press Ctrl+C in its terminal'
  try {
    process.kill(owner.pid, 'SIGTERM')
  } catch (error) {
    if (errnoOf(error) !== 'ESRCH') throw error
  }
  const untilMs = world.monoMs() + EXIT_WAIT_MS
  while (world.isRunningLocally(owner)) {
    if (world.monoMs() > untilMs)
      return `still runs after ${EXIT_WAIT_MS / 1000} s. Check its log, or end it: kill -9 ${owner.pid}`
    await world.pause(POLL_MS)
  }
  return undefined
}
