import { RateLimitedLog } from '../../../base/rate-limited-log.ts'
import { Destinations } from '../../../broker/admin/reports/destinations.ts'
import type { Broker, FeatureFactory } from '../../../broker/broker.ts'
import type { BrokerFeature } from '../../../broker/tables/lifecycle/broker-feature.ts'
import { DEFAULT_VHOST } from '../../../protocol/catalogue/vhosts.ts'
import { amqpModel } from '../../amqp/model/amqp-model.ts'
import { DeviceTables } from './devices/device-tables.ts'
import { Sessions } from './sessions.ts'

/** MQTT's sessions, retained messages and device accounts. Sessions belong to the virtual host `/`. */
export class MqttModel implements BrokerFeature {
  readonly devices: DeviceTables
  readonly sessions: Sessions

  constructor(broker: Broker) {
    const { clock, log, queues: engine } = broker
    this.devices = new DeviceTables(broker)
    this.sessions = new Sessions({ ...broker, log: new RateLimitedLog(log, clock), engine })
    broker
      .feature(amqpModel)
      .vhostDirectory.addContentCheck((name) => name === DEFAULT_VHOST && this.sessions.isUsed)
    Destinations.of(broker).add(this.sessions.destinations)
    broker.clients.addListSource(
      (sought) => this.sessions.destinations.listed(sought),
      () => ['mqtt:OTHER', this.sessions.destinations.clientCount],
    )
    // The order of broker features matters here; test/feature-order.test.ts explains why.
    broker.addBefore(broker.stats, this.devices)
    broker.addBefore(broker.catalogue, this.sessions)
  }

  get restrictsAccess(): boolean {
    return this.devices.tables.some(({ isInForce }) => isInForce)
  }
}

export const mqttModel: FeatureFactory<MqttModel> = {
  name: 'mqtt',
  create: (broker) => new MqttModel(broker),
}
