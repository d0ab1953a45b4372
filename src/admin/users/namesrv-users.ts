import { messageOf } from '../../base/errors.ts'
import { ClientError } from '../../client/client-error.ts'
import { OWN_USERS_SETTING } from '../../protocol/body/cluster-info.ts'
import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { BrokerAddress, BrokerChoice, Cluster, Fields } from '../cluster/cluster.ts'
import { flag } from '../option.ts'
import { namesOf } from '../output/rows.ts'
import type { VerbContext } from '../verb.ts'

export const withNamesrv = flag(
  'also on NameServers that have their own users, as with --shards and --replicas. No effect with --broker',
)

/** The servers on which users or permissions are changed. */
export interface UserPlaces extends BrokerChoice {
  readonly withNamesrv: boolean
}

/** Remarks of RocketMQ and TernMQ, which have no response codes of their own. */
export const HAS_USER = /the user is existed/i
export const LACKS_USER = /the (user|acl|subject of \S+) is not exist/i

/**
 * Sends a request about a user to one broker after the other. A broker that was down during a change may lack the
 * user, or have it already. It does not keep the request from the others.
 * @param passed called for each such broker
 * @throws ClientError of the first broker, if all are like that; any other error at once
 */
export async function askAboutUser(
  masters: readonly BrokerAddress[],
  ask: (master: BrokerAddress) => Promise<unknown>,
  passed: (text: string) => void = () => undefined,
): Promise<void> {
  const refusals: (readonly [BrokerAddress, ClientError])[] = []
  for (const master of masters) {
    try {
      await ask(master)
    } catch (error) {
      if (!(error instanceof ClientError) || ![HAS_USER, LACKS_USER].some((text) => text.test(error.message)))
        throw error
      refusals.push([master, error])
    }
  }
  if (refusals[0] && refusals.length === masters.length) throw refusals[0][1]
  for (const [{ brokerName }, { message }] of refusals)
    passed(
      HAS_USER.test(message)
        ? `${brokerName} has this user already, and keeps its password and type. To make them the same, use ternmq acl update-user`
        : `${brokerName} was not changed, as it lacks the user or its permissions. ternmq acl create-user and acl grant add them`,
    )
}

/** Whether a NameServer has users of its own, instead of those of a broker in its process. */
export async function namesrvHasUsers(cluster: Cluster, address: string): Promise<boolean> {
  const config = await cluster.broker(address, RequestCode.GET_NAMESRV_CONFIG)
  return parseJavaProperties(config.body.toString()).get(OWN_USERS_SETTING) === 'true'
}

/**
 * The NameServers that `--with-namesrv` adds to the brokers.
 * @throws ClientError if one does not respond
 */
export async function namesrvsWithUsers(cluster: Cluster, places: UserPlaces): Promise<BrokerAddress[]> {
  const asked = places.withNamesrv && places.broker === undefined ? cluster.client.admin.namesrvAddresses : []
  const haveUsers = await Promise.all(asked.map((address) => namesrvHasUsers(cluster, address)))
  return asked
    .filter((_, index) => haveUsers[index])
    .map((address) => ({ cluster: '', brokerName: `NameServer ${address}`, brokerId: 0, address }))
}

/**
 * Changes users or permissions on brokers, and then on the NameServers that have their own: a user whom those do
 * not know gets no routes. A NameServer that fails causes a warning.
 * @returns the names of the changed servers, and the number of brokers among them
 */
export async function changeUsers(
  { cluster, warn }: VerbContext,
  { masters, places }: { readonly masters: readonly BrokerAddress[]; readonly places: UserPlaces },
  [code, fields, body]: readonly [code: number, fields: Fields, body?: Buffer | undefined],
): Promise<{ readonly names: string; readonly brokers: number }> {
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
  const hasOwnUsers = (address: string): Promise<boolean> => namesrvHasUsers(cluster, address)
  // asked before the change, which may replace the caller's own secret
  const owners = places.withNamesrv ? await namesrvsWhere(asked, hasOwnUsers) : []
  // only for a hint, so a NameServer that fails is no error
  const others = places.withNamesrv ? [] : await Promise.allSettled(asked.map(hasOwnUsers))
  const reached: BrokerAddress[] = []
  const change = async (master: BrokerAddress): Promise<void> => {
    await cluster.broker(master.address, code, fields, body)
    reached.push(master)
  }
  await askAboutUser(masters, change, warn).catch((error: unknown) => {
    if (reached.length > 0) warn(`the change was made only on ${namesOf(reached)}`)
    throw error
  })
  for (const [index, other] of others.entries())
    if (other.status === 'fulfilled' && other.value)
      warn(
        `NameServer ${asked[index]} has users of its own, and was not changed. Users need it for routes and logins: ` +
          `repeat this command with --broker ${asked[index]}. --with-namesrv changes both at once`,
      )
  const changed = await namesrvsWhere(owners, (address) => cluster.broker(address, code, fields, body))
  const names = [namesOf(reached), ...changed.map((address) => `NameServer ${address}`)].join(', ')
  return { names, brokers: reached.length }
}
