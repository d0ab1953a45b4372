import type { Connection, Logger, Random } from '../../../../base/host.ts'
import type { PeerConnection } from '../../../../transport/peer-connection.ts'
import type { AmqpModel } from '../../../amqp/model/amqp-model.ts'
import type { GatewayContext } from '../../../contract/gateway.ts'
import type { IgnoredRequestLog } from '../../../contract/ignored.ts'
import type { DeviceGate } from '../../model/devices/device-gate.ts'
import type { MqttModel } from '../../model/mqtt-model.ts'
import type { Reply } from '../codec/acks.ts'
import type { FieldReader } from '../codec/fields.ts'
import type { MqttError } from '../codec/mqtt-error.ts'
import type { PublishScan } from '../codec/publish.ts'
import type { PublishWriter, Recipient } from '../codec/publish-writer.ts'
import type { MqttCounters } from '../counters.ts'
import type { MqttSettings } from '../settings.ts'

/** What all connections of an MQTT gateway share, including the codec, because only one packet is handled at a time. */
export interface MqttParts extends Pick<GatewayContext, 'broker' | 'budget' | 'turn'> {
  readonly amqp: AmqpModel
  readonly mqtt: MqttModel
  readonly gate: DeviceGate
  readonly settings: MqttSettings
  readonly counters: MqttCounters
  readonly log: Logger
  readonly ignored: IgnoredRequestLog
  readonly random: Random
  readonly reader: FieldReader
  readonly scan: PublishScan
  readonly writer: PublishWriter
  /** Callbacks that wake clients which connected before the sessions were loaded. Also called at each tick. */
  readonly earlyClients: (() => void)[]
  /** The size of the largest recently delivered body, to estimate send windows. It decays at each tick. */
  largestBytes: number
}

/** The view of an MQTT connection that its helper objects use. */
export interface MqttPeer extends PeerConnection, Recipient {
  readonly parts: MqttParts
  readonly socket: Connection
  /** Whether the connection is closing, and handles no more packets. */
  readonly isEnding: boolean
  send(reply: Reply): void
  /** Resumes handling the packets that have waited. */
  proceed(): void
  /** Closes the connection after the outstanding acknowledgements. @param error omitted if the client asked for it */
  close(error?: MqttError): void
}
