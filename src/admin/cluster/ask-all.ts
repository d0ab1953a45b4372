import { ClientError } from '../../client/client-error.ts'
import type { VerbContext } from '../verb.ts'
import { mapConcurrently } from './many-requests.ts'
import type { BrokerAddress } from './servers.ts'

export type Server = Pick<BrokerAddress, 'address' | 'brokerName'>

/**
 * Merges the lists of several servers. Warns of each server that is down or refuses.
 * @param namesrvs NameServers to ask as well
 * @throws ClientError if all servers fail, or if all brokers refuse the user
 */
export async function mergeListsOfServers<Item>(
  context: Pick<VerbContext, 'warn'>,
  brokers: readonly Server[],
  ask: (server: Server) => Promise<readonly Item[]>,
  namesrvs: readonly Server[] = [],
): Promise<{ readonly server: Server; readonly item: Item }[]> {
  const servers = [...brokers, ...namesrvs]
  const failures: (readonly [Server, ClientError])[] = []
  const lists = await mapConcurrently(servers, async (server) => {
    try {
      return (await ask(server)).map((item) => ({ server, item }))
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      failures.push([server, error])
      return []
    }
  })
  const refusals = failures.filter(
    ([server, { code }]) => code === 'noPermission' && brokers.includes(server),
  )
  if (refusals[0] && refusals.length === brokers.length) throw refusals[0][1]
  if (failures[0] && failures.length === servers.length) throw failures[0][1]
  for (const [{ address, brokerName }, { code, message }] of failures) {
    const hint = code === 'notSupported' && message.includes('TERN_') ? '. Only TernMQ has this request' : ''
    context.warn(`${brokerName} at ${address} is left out: ${message}${hint}`)
  }
  return lists.flat()
}

/**
 * Merges the lists of several servers, and reports an incomplete result as a failure. A server that does not support
 * the request counts as empty.
 */
export async function listOfAll<Item>(
  context: Pick<VerbContext, 'warn'>,
  servers: readonly Server[],
  ask: (server: Server) => Promise<readonly Item[]>,
): Promise<{ readonly items: Item[]; readonly failure: string | undefined }> {
  const missing = new Set<string>()
  const found = await mergeListsOfServers(context, servers, (server) =>
    ask(server).catch((error: unknown) => {
      if (error instanceof ClientError && error.code !== 'notSupported') missing.add(server.address)
      throw error
    }),
  )
  const failure =
    missing.size > 0 ? `The result is not complete: it lacks ${[...missing].join(', ')}.` : undefined
  return { items: found.map(({ item }) => item), failure }
}
