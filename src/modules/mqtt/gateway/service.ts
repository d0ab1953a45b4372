import type { Connection } from '../../../base/host.ts'
import { counter, gauge, type Metric, singleSample } from '../../../base/metric.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { Cluster } from '../../../cluster/cluster.ts'
import { MQTT_ADDRESS_INFO, MQTT_MARKS_INFO, MQTT_WARNING_INFO } from '../../../protocol/model/port-facts.ts'
import type { GatewayFactory } from '../../contract/gateway.ts'
import { ProbeDetectingConnection, ProbeMarks } from '../../contract/probe-marks.ts'
import type { Service, ServiceContext } from '../../contract/service.ts'
import { DeviceAccounts } from '../model/devices/device-accounts.ts'
import { DeviceFiles } from '../model/devices/device-files.ts'
import { mqttModel } from '../model/mqtt-model.ts'
import { readMappings } from '../model/types/topic-mappings.ts'
import { MqttCounters } from './counters.ts'
import { PROBE_PREFIX } from './dialect.ts'
import type { MqttGateway } from './mqtt-gateway.ts'
import { type MqttSettings, sessionLimitsOf } from './settings.ts'

/** The process-wide part of MQTT: metrics, password and ACL files, and loading the gateway. */
export class MqttService implements Service {
  readonly metrics: readonly Metric<undefined>[] = [
    gauge('ternmq_mqtt_connections', 'Connections of MQTT clients', [], () =>
      singleSample(this.#context.port.gateway?.connectionCount ?? 0),
    ),
    gauge(
      'ternmq_mqtt_waiting_connections',
      'MQTT connections that wait for the store, a quota or disk space',
      [],
      () => singleSample(this.#counters.waiting),
    ),
    counter(
      'ternmq_mqtt_closed_connections_total',
      'MQTT connections that the broker has refused or closed',
      ['kind'],
      () => Object.entries(this.#counters.closed).map(([kind, value]) => ({ labels: { kind }, value })),
    ),
    counter(
      'ternmq_mqtt_discarded_publishes_total',
      'Unacknowledged MQTT publishes that the store could not take',
      [],
      () => singleSample(this.#counters.discarded),
    ),
  ]
  readonly #counters = new MqttCounters()
  readonly #probeMarks = new ProbeMarks()
  readonly #context: ServiceContext<MqttSettings>
  #files: DeviceFiles | undefined

  constructor(context: ServiceContext<MqttSettings>) {
    this.#context = context
  }

  async prepare(): Promise<void> {
    this.#files = new DeviceFiles(this.#context.host, this.#context.settings)
  }

  opened(broker: Broker, { clearance }: Cluster): void {
    const { sessions } = broker.feature(mqttModel)
    const { management, settings } = this.#context
    sessions.limits = sessionLimitsOf(settings)
    if (sessions.bridge) {
      const accounts = new DeviceAccounts({ accounts: management.hostAccounts, broker, settings })
      sessions.bridge.mappings = readMappings(settings.mqttTopicMappings) ?? []
      sessions.bridge.isGuarded = () => accounts.isGuarded
    }
    // Start the gateway even without an MQTT port, because it provides the permissions of offline sessions and wills.
    const serving = (): void => {
      if (broker.catalogue.isJoined && sessions.isUsed) void this.#context.port.ensureGateway(true)
    }
    broker.queues.listen({ serving })
    serving()
    this.#files?.watch(broker, () => clearance.isChecked && clearance.isCleared)
  }

  reload(): void {
    this.#files?.reload()
  }

  async load(): Promise<GatewayFactory> {
    const { MqttGateway } = await import('./gateway-code.ts')
    const { management, settings } = this.#context
    return (context) =>
      new MqttGateway(context, { accounts: management.hostAccounts, counters: this.#counters, settings })
  }

  wrap(connection: Connection): Connection {
    return new ProbeDetectingConnection(connection, PROBE_PREFIX, this.#probeMarks)
  }

  facts(): Record<string, string> {
    const { address, gateway } = this.#context.port
    const warning = (gateway as MqttGateway | undefined)?.warning
    if (address === '') return {}
    return {
      [MQTT_ADDRESS_INFO]: address,
      [MQTT_MARKS_INFO]: this.#probeMarks.text,
      ...(warning && { [MQTT_WARNING_INFO]: warning }),
    }
  }
}
