import type { BrokerChoice, Fields } from '../../../../admin/cluster/cluster.ts'
import type { RequestId } from '../../../../admin/cluster/servers.ts'
import { countText } from '../../../../admin/output/rows.ts'
import { done, NothingDeletedError, type Output, type VerbContext } from '../../../../admin/verb.ts'
import { askHosts } from './vhost-calls.ts'

type Change = (
  context: VerbContext,
  code: RequestId,
  input: BrokerChoice & Fields,
  title: string,
) => Promise<Output>

/** Sends a create request. @param existing the text to print if the item already exists */
export async function createItem(
  context: VerbContext,
  code: RequestId,
  input: BrokerChoice & Fields,
  title: string,
  existing = `${title} exists with these settings.`,
): Promise<Output> {
  const { isNew } = await askHosts<{ isNew: boolean }>(context, code, input)
  return done(isNew ? `${title} was created.` : existing, { isNew })
}

/** Deletes a queue, exchange, binding or virtual host. @throws NothingDeletedError */
export const deleteItem: Change = async (context, code, input, title) => {
  const messages = await requestDeletion(context, code, input, title)
  const content = messages === undefined ? '' : ` with ${countText(messages, 'message')}`
  return done(`${title} was deleted${content}.`, { isMissing: false, messages })
}

/**
 * @returns the number of deleted messages, if the item is a queue
 * @throws NothingDeletedError
 */
export async function requestDeletion(
  ...[context, code, input, title]: Parameters<Change>
): Promise<number | undefined> {
  const { isMissing, messages } = await askHosts<{ isMissing: boolean; messages?: number }>(
    context,
    code,
    input,
  )
  if (isMissing) throw new NothingDeletedError('notFound', `${title} does not exist.`)
  return messages
}
