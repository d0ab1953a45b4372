import { ClientError } from '../../client/client-error.ts'
import { type BrokerChoice, type Cluster, isMaster } from '../cluster/cluster.ts'
import { nothingDeletedText } from '../deletion.ts'
import { done, NothingDeletedError, type Output } from '../verb.ts'
import { namesrvHasUsers } from './namesrv-users.ts'

/**
 * Whether `--broker` is the address of a slave or a NameServer. Scripts for releases before 0.12.0 repeat each
 * change there, and must not fail because the change for the masters has reached that server too.
 */
export async function mayBeRepeated(cluster: Cluster, { broker }: BrokerChoice): Promise<boolean> {
  if (!broker?.includes(':')) return false
  const registered = await cluster.brokers().catch(unlessFailed)
  const known = registered?.find(({ address }) => address === broker)
  return known ? !isMaster(known) : (await namesrvHasUsers(cluster, broker).catch(unlessFailed)) === true
}

/**
 * The result of a removal that has found nothing.
 * @throws NothingDeletedError unless the removal may be a repeated one
 */
export async function nothingRemoved(cluster: Cluster, choice: BrokerChoice, text: string): Promise<Output> {
  if (!(await mayBeRepeated(cluster, choice))) throw new NothingDeletedError('notFound', text)
  return done(nothingDeletedText(text), { brokers: 0, isMissing: true })
}

/** If the role of a server stays unknown, the command reports the error of the change itself. */
function unlessFailed(error: unknown): undefined {
  if (!(error instanceof ClientError)) throw error
}
