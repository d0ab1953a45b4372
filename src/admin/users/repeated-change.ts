import { ClientError } from '../../client/client-error.ts'
import { type BrokerChoice, type Cluster, isMaster } from '../cluster/cluster.ts'
import { namesrvHasUsers } from '../cluster/namesrv-users.ts'
import { nothingDeletedText } from '../deletion.ts'
import { done, NothingDeletedError, type Output } from '../verb.ts'

/**
 * Whether `--broker` is the address of a slave or a NameServer. Old scripts repeat each user change there, and must not
 * fail just because the change has already been replicated to that server.
 */
export async function mayBeRepeated(cluster: Cluster, { broker }: BrokerChoice): Promise<boolean> {
  if (!broker?.includes(':')) return false
  const registered = await cluster.brokers().catch(ignoreLookupFailure)
  const known = registered?.find(({ address }) => address === broker)
  return known
    ? !isMaster(known)
    : (await namesrvHasUsers(cluster, broker).catch(ignoreLookupFailure)) === true
}

/**
 * Builds the result of a removal that found nothing to remove.
 * @throws NothingDeletedError unless the removal may be a repeat
 */
export async function nothingRemoved(cluster: Cluster, choice: BrokerChoice, text: string): Promise<Output> {
  if (!(await mayBeRepeated(cluster, choice))) throw new NothingDeletedError('notFound', text)
  return done(nothingDeletedText(text), { brokers: 0, isMissing: true })
}

/** Ignores a failed role lookup, so that the command reports the error of the change itself. */
function ignoreLookupFailure(error: unknown): undefined {
  if (!(error instanceof ClientError)) throw error
}
