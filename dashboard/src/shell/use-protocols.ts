import { ApiError } from '../api/http.ts'
import { useVerb, type VerbQuery } from '../api/queries.ts'
import type { Maybe } from '../api/rows.ts'

const REFRESH_MS = 60_000

/** The protocols that have pages of their own. Those of `amqp` also show the queues of JMS and STOMP. */
export type PageProtocol = 'amqp' | 'mqtt'

type HostRow = Readonly<Record<'queues' | 'bindings', Maybe<number>>>
type MqttStatus = Readonly<Record<'sessions' | 'retained', number>>

/** Whether each protocol is on, or has data. It is also true if that cannot be found out, but false while loading. */
export function useProtocols(): Readonly<Record<PageProtocol, boolean>> {
  const brokers = useVerb<{ protocols?: string }>(
    'broker summary',
    { protocols: true },
    { refreshMs: REFRESH_MS },
  )
  const lists = brokers.data?.rows?.flatMap(({ protocols }) => protocols ?? [])
  const isOff = (names: RegExp): boolean => Boolean(lists?.length) && !names.test(String(lists))
  const [isAmqpOff, isMqttOff] = [isOff(/amqp|openwire|stomp/), isOff(/mqtt/)]
  const hosts = useVerb<HostRow>('vhost list', { max: 1000 }, { refreshMs: REFRESH_MS, isEnabled: isAmqpOff })
  const mqtt = useVerb<never, MqttStatus>('mqtt status', {}, { refreshMs: REFRESH_MS, isEnabled: isMqttOff })
  const hasQueues = hosts.data?.rows?.some(({ bindings, queues }) => queues !== 0 || bindings !== 0)
  const status = mqtt.data?.record
  const hasSessions = status && status.sessions + status.retained > 0
  return {
    amqp: isAmqpOff ? (hasQueues ?? mayHaveData(hosts)) : brokers.isFetched,
    mqtt: isMqttOff ? (hasSessions ?? mayHaveData(mqtt)) : brokers.isFetched,
  }
}

/** RocketMQ does not support the request, and has no such data. */
function mayHaveData({ error }: Pick<VerbQuery, 'error'>): boolean {
  return error !== null && !(error instanceof ApiError && error.kind === 'notSupported')
}
