import { MqError } from '../../base/errors.ts'
import { ClientError } from '../../client/client-error.ts'
import type { BrokerAddress } from '../cluster/cluster.ts'
import { hashedUsersAt } from '../cluster-file/acl-file.ts'
import { namesOf } from '../output/rows.ts'
import type { VerbContext } from '../verb.ts'
import { mayBeRepeated } from './repeated-change.ts'
import { type UserPlaces, UserServers } from './user-servers.ts'

/** Remarks of RocketMQ and TernMQ, which have no response codes of their own. */
export const HAS_USER = /the user is existed/i
export const LACKS_USER = /the (user|acl|subject of \S+) is not exist/i

/** A change of users or policies. */
interface UserChange {
  /** The user, if the change is about a single one. */
  readonly username?: string
  /** Whether a server without the user needs no change. */
  readonly isRemoval?: boolean
  /** @returns false if the server had nothing to change */
  make(server: BrokerAddress, isMaster: boolean, servers: UserServers): Promise<boolean>
}

/**
 * Makes a change on each server that has users, also after one has failed, and waits for the slaves that copy them.
 * @returns the names of the changed servers, and the number of masters among them
 * @throws MqError refused with the missed servers; the ClientError of the first server if all refuse alike
 */
export async function changeUsers(
  context: VerbContext,
  places: UserPlaces,
  { isRemoval, make, username = '' }: UserChange,
): Promise<{ readonly names: string; readonly brokers: number }> {
  const servers = await UserServers.of(context, places)
  const kept = servers.others.filter((server) => servers.isForeign(server, username))
  if (kept.length > 0)
    context.warn(
      `user ${username} stays unchanged on ${namesOf(kept)}, as another cluster may need it. --with-namesrv changes it there too`,
    )
  const all = [...servers.masters, ...servers.others.filter((server) => !kept.includes(server))]
  const { changed, errors } = await tryEach(all, (server) =>
    make(server, servers.masters.includes(server), servers),
  )
  if (changed.length === 0) await servers.missThoseDiffering(username)
  const refusal = errors.size === all.length ? commonRefusal([...errors.values()], servers) : undefined
  if (refusal && !(HAS_USER.test(refusal.message) && (await mayBeRepeated(context.cluster, places))))
    throw refusal
  for (const [server, error] of errors)
    if (HAS_USER.test(error.message))
      context.warn(
        `${server.brokerName} has this user already, and keeps its password and type. To make them the same, use ternmq acl update-user`,
      )
    else if (!LACKS_USER.test(error.message)) servers.fail(server, error)
    // a user with only hashes stays within its broker name
    else if (!isRemoval && !(await hashedUsersAt(context.cluster, changed)).has(username))
      servers.miss(server.brokerName, 'it lacks the user, which ternmq acl create-user adds')
  await servers.awaitSlaves()
  const failure = servers.failure(changed)
  if (failure !== undefined) throw new MqError('refused', failure)
  return { names: servers.namesWith(changed), brokers: servers.groupsAmong(changed) }
}

async function tryEach(
  all: readonly BrokerAddress[],
  make: (server: BrokerAddress) => Promise<boolean>,
): Promise<{ changed: BrokerAddress[]; errors: Map<BrokerAddress, ClientError> }> {
  const changed: BrokerAddress[] = []
  const errors = new Map<BrokerAddress, ClientError>()
  for (const server of all)
    try {
      if (await make(server)) changed.push(server)
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      errors.set(server, error)
    }
  return { changed, errors }
}

/** The first error, if the errors show a mistake in the change and not in a server. */
function commonRefusal(errors: readonly ClientError[], servers: UserServers): ClientError | undefined {
  const isAboutUser = ({ message }: ClientError): boolean =>
    HAS_USER.test(message) || LACKS_USER.test(message)
  const [first, ...rest] = errors
  // a missed server may differ in its users
  if (!first || (isAboutUser(first) && servers.hasMissed)) return undefined
  if (first.retriable) return undefined
  const isAlike = (error: ClientError): boolean =>
    error.code === first.code && isAboutUser(error) === isAboutUser(first)
  return rest.every((error) => error.code === 'notMaster' || isAlike(error)) ? first : undefined
}
