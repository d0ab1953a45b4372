import { MqError } from '../../base/errors.ts'
import type { VerbContext } from '../verb.ts'
import type { Call } from './call.ts'

/** Options that name a broker, or give its `host:port`. */
const ADDRESS_OPTIONS = ['broker', 'slave', 'member']

/**
 * A caller must not make this process connect, and send signed requests, to a host of its choice.
 * @throws MqError invalidParameter for an address that is not one of the cluster
 */
export async function checkAddresses({ given }: Call, { cluster }: VerbContext): Promise<void> {
  for (const name of ADDRESS_OPTIONS) {
    const wanted = given[name]
    if (!wanted?.includes(':')) continue
    if ((await cluster.brokers()).some(({ address }) => address === wanted)) continue
    throw new MqError(
      'invalidParameter',
      `${name}: no broker of the cluster has the address ${wanted.slice(0, 100)}. broker list shows all.`,
    )
  }
}
