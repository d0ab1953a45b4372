import type { BrokerChoice, Fields } from '../../../../admin/cluster/cluster.ts'
import type { RequestId } from '../../../../admin/cluster/servers.ts'
import { counted } from '../../../../admin/output/rows.ts'
import { done, NothingDeletedError, type Output, type VerbContext } from '../../../../admin/verb.ts'
import { askHosts } from './host-calls.ts'

type Change = (
  context: VerbContext,
  code: RequestId,
  input: BrokerChoice & Fields,
  title: string,
) => Promise<Output>

/** @param existing the result if the item is not new */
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

/** @throws NothingDeletedError */
export const deleteItem: Change = async (context, code, input, title) => {
  const messages = await askDeletion(context, code, input, title)
  const content = messages === undefined ? '' : ` with ${counted(messages, 'message')}`
  return done(`${title} was deleted${content}.`, { isMissing: false, messages })
}

/**
 * @returns the number of deleted messages, for a queue
 * @throws NothingDeletedError
 */
export async function askDeletion(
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
