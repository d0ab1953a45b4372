import { messageOf } from '../../base/errors.ts'
import { OWN_USERS_SETTING } from '../../protocol/body/cluster-info.ts'
import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { flag } from '../option.ts'
import { namesOf } from '../output/rows.ts'
import type { VerbContext } from '../verb.ts'
import type { BrokerAddress, BrokerChoice, Fields } from './cluster.ts'

export const withNamesrv = flag(
  'also on NameServers that have their own users, as with --shards and --replicas. No effect with --broker',
)

/** The servers on which users or permissions are changed. */
export interface UserPlaces extends BrokerChoice {
  readonly withNamesrv: boolean
}

/**
 * Changes users or permissions on brokers, and then on the NameServers that have their own: a user whom those do
 * not know gets no routes. A NameServer that fails causes a warning.
 * @returns the names of the changed servers
 */
export async function changeUsers(
  { cluster, warn }: VerbContext,
  { masters, places }: { readonly masters: readonly BrokerAddress[]; readonly places: UserPlaces },
  [code, fields, body]: readonly [code: number, fields: Fields, body?: Buffer | undefined],
): Promise<string> {
  const namesrvsWhere = async (
    addresses: readonly string[],
    succeeds: (address: string) => Promise<unknown>,
  ): Promise<string[]> => {
    const results = await Promise.allSettled(addresses.map(succeeds))
    return addresses.filter((address, index) => {
      const result = results[index]
      if (result?.status === 'rejected')
        warn(`NameServer ${address} was left out: ${messageOf(result.reason)}`)
      return result?.status === 'fulfilled' && result.value
    })
  }
  const asked = places.broker === undefined ? cluster.client.admin.namesrvAddresses : []
  const hasOwnUsers = async (address: string): Promise<boolean> => {
    const config = await cluster.broker(address, RequestCode.GET_NAMESRV_CONFIG)
    return parseJavaProperties(config.body.toString()).get(OWN_USERS_SETTING) === 'true'
  }
  // asked before the change, which may replace the caller's own secret
  const owners = places.withNamesrv ? await namesrvsWhere(asked, hasOwnUsers) : []
  // only for a hint, so a NameServer that fails is no error
  const others = places.withNamesrv ? [] : await Promise.allSettled(asked.map(hasOwnUsers))
  for (const { address } of masters) await cluster.broker(address, code, fields, body)
  for (const [index, other] of others.entries())
    if (other.status === 'fulfilled' && other.value)
      warn(
        `NameServer ${asked[index]} has users of its own, and was not changed. Users need it for routes and logins: ` +
          `repeat this command with --broker ${asked[index]}. --with-namesrv changes both at once`,
      )
  const changed = await namesrvsWhere(owners, (address) => cluster.broker(address, code, fields, body))
  return [namesOf(masters), ...changed.map((address) => `NameServer ${address}`)].join(', ')
}
