import type { ConsumeMessageDirectlyResult } from '../../protocol/body/consume-result.ts'
import type { ConsumerData } from '../../protocol/body/heartbeat-data.ts'
import { BROKER_VERSION, versionName } from '../../protocol/frame/client-version.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'
import type { ReceivedMessage } from '../message/received-message.ts'

/** Diagnostics of a consumer, which operators request through a broker. */
export interface ConsumerDiagnostics {
  /** The consumer's settings, under the names that the Java client uses. */
  readonly settings: Readonly<Record<string, string | number | boolean>>
  /** Describes the running handlers, one per line. */
  runningHandlers(): string
  /** Runs the handler for one message. Returns undefined if there is no handler. */
  consumeDirectly(message: ReceivedMessage): Promise<ConsumeMessageDirectlyResult> | undefined
}

/** Settings for tools. RocketMQ's tools read those that start with `PROP_` (ConsumerRunningInfo). */
export function runningProperties(
  { clientId, namesrv }: ClientInstance,
  { groupName, consumeType, messageModel, consumeFromWhere }: ConsumerData,
  { settings, startMs }: { settings: ConsumerDiagnostics['settings']; startMs: number },
): Map<string, string> {
  const { ordered = false, concurrency = 1, ...rest } = settings
  const [clientIP = '', instanceName = ''] = clientId.split('@')
  const properties = {
    PROP_CLIENT_VERSION: versionName(BROKER_VERSION),
    PROP_CONSUMEORDERLY: ordered,
    PROP_CONSUMER_START_TIMESTAMP: startMs,
    PROP_CONSUME_TYPE: consumeType,
    PROP_NAMESERVER_ADDR: namesrv.addresses.map((address) => `${address};`).join(''),
    PROP_THREADPOOL_CORE_SIZE: concurrency,
    clientIP,
    instanceName,
    consumerGroup: groupName,
    messageModel,
    consumeFromWhere,
    consumeThreadMin: concurrency,
    consumeThreadMax: concurrency,
    ...rest,
  }
  return new Map(Object.entries(properties).map(([name, value]) => [name, String(value)]))
}
