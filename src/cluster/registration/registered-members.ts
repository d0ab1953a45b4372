import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { decodeTopicRouteData } from '../../protocol/body/topic-route-data.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'

const REQUEST_TIMEOUT_MS = 3000

/**
 * Returns the addresses that a NameServer has for the brokers of one name, by broker id. Uses the
 * route of the topic that each broker has under its own name.
 * @throws MqError if the NameServer does not respond
 */
export async function registeredGroup(
  client: Pick<RemotingClient, 'invoke'>,
  namesrv: string,
  brokerName: string,
): Promise<ReadonlyMap<number, string>> {
  const extFields = { topic: brokerName, acceptStandardJsonOnly: 'true' }
  const command = { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, extFields }
  const response = await client.invoke(namesrv, command, REQUEST_TIMEOUT_MS)
  if (response.code !== ResponseCode.SUCCESS) return new Map()
  const { brokerDatas } = decodeTopicRouteData(response.body)
  return brokerDatas.find((broker) => broker.brokerName === brokerName)?.brokerAddrs ?? new Map()
}

/**
 * Returns all brokers that any of these NameServers has for a name, as `[brokerId, host:port]`.
 * NameServers that do not respond are left out.
 */
export async function registeredMembers(
  client: Pick<RemotingClient, 'invoke'>,
  {
    brokerName,
    log,
    namesrvAddrs,
  }: {
    readonly brokerName: string
    readonly log: Logger
    readonly namesrvAddrs: readonly string[]
  },
): Promise<(readonly [brokerId: number, address: string])[]> {
  const found = await Promise.all(
    namesrvAddrs.map(async (namesrv) => {
      try {
        return [...(await registeredGroup(client, namesrv, brokerName))]
      } catch (error) {
        log.debug({ namesrv, error: messageOf(error) }, 'cannot reach NameServer')
        return []
      }
    }),
  )
  return found.flat()
}
