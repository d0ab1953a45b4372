import { MqError } from '../../base/errors.ts'
import { ClientError } from '../../client/client-error.ts'
import type { BrokerAddress } from '../cluster/cluster.ts'
import { hashedUsersAt } from '../cluster-file/acl-file.ts'
import { namesOf } from '../output/rows.ts'
import type { VerbContext } from '../verb.ts'
import { mayBeRepeated } from './repeated-change.ts'
import { type UserServerChoice, UserServers } from './user-servers.ts'

/** Patterns for the "user exists" and "user is missing" errors, which have no response codes of their own. */
export const USER_EXISTS_ERROR = /the user is existed/i
export const USER_MISSING_ERROR = /the (user|acl|subject of \S+) is not exist/i

/** A change of users or policies. */
interface UserChange {
  /** The user, if the change is about a single one. */
  readonly username?: string
  /** Whether the change is a removal, so that a server that lacks the user needs no change. */
  readonly isRemoval?: boolean
  /** Applies the change on one server. Returns false if there was nothing to change. */
  applyTo(server: BrokerAddress, isMaster: boolean, servers: UserServers): Promise<boolean>
}

/**
 * Applies a change on every server that has users, even if one fails, and waits for the slaves to replicate it.
 * @returns the names of the changed servers, and the number of masters among them
 * @throws MqError refused with the missed servers; the ClientError of the first server if all refuse alike
 */
export async function changeUsers(
  context: VerbContext,
  places: UserServerChoice,
  { isRemoval, applyTo, username = '' }: UserChange,
): Promise<{ readonly names: string; readonly brokers: number }> {
  const servers = await UserServers.of(context, places)
  const kept = servers.slavesAndNamesrvs.filter((server) => servers.isUsedByOtherCluster(server, username))
  if (kept.length > 0)
    context.warn(
      `user ${username} stays unchanged on ${namesOf(kept)}, as another cluster may need it. --with-namesrv changes it there too`,
    )
  const all = [...servers.masters, ...servers.slavesAndNamesrvs.filter((server) => !kept.includes(server))]
  const { changed, errors } = await applyToEachServer(all, (server) =>
    applyTo(server, servers.masters.includes(server), servers),
  )
  if (changed.length === 0) await servers.markDifferingAsMissed(username)
  const refusal = errors.size === all.length ? commonRefusal([...errors.values()], servers) : undefined
  if (refusal && !(USER_EXISTS_ERROR.test(refusal.message) && (await mayBeRepeated(context.cluster, places))))
    throw refusal
  for (const [server, error] of errors)
    if (USER_EXISTS_ERROR.test(error.message))
      context.warn(
        `${server.brokerName} has this user already, and keeps its password and type. To make them the same, use ternmq acl update-user`,
      )
    else if (!USER_MISSING_ERROR.test(error.message)) servers.recordFailure(server, error)
    // A user with password hashes but no password stays in its broker group, so other servers may lack it.
    else if (!isRemoval && !(await hashedUsersAt(context.cluster, changed)).has(username))
      servers.markMissed(server.brokerName, 'it lacks the user, which ternmq acl create-user adds')
  await servers.awaitSlaves()
  const failure = servers.failure(changed)
  if (failure !== undefined) throw new MqError('refused', failure)
  return { names: servers.namesWith(changed), brokers: servers.groupCountOf(changed) }
}

async function applyToEachServer(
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

/** Returns the first error if the servers' errors show that the change itself is invalid. Otherwise undefined. */
function commonRefusal(errors: readonly ClientError[], servers: UserServers): ClientError | undefined {
  const isAboutUser = ({ message }: ClientError): boolean =>
    USER_EXISTS_ERROR.test(message) || USER_MISSING_ERROR.test(message)
  const [first, ...rest] = errors
  // An error such as "user is missing" is not conclusive if a server was not reached, as it may have other users.
  if (!first || (isAboutUser(first) && servers.hasMissedServers)) return undefined
  if (first.retriable) return undefined
  const isAlike = (error: ClientError): boolean =>
    error.code === first.code && isAboutUser(error) === isAboutUser(first)
  return rest.every((error) => error.code === 'notMaster' || isAlike(error)) ? first : undefined
}
