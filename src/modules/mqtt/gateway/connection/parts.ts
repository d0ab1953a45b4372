import type { Connection, Logger, Random } from '../../../../base/host.ts'
import type { PeerConnection } from '../../../../transport/peer-connection.ts'
import type { AmqpModel } from '../../../amqp/model/amqp-model.ts'
import type { GatewayContext } from '../../../contract/gateway.ts'
import type { IgnoredLog } from '../../../contract/ignored.ts'
import type { DeviceGate } from '../../model/devices/device-gate.ts'
import type { MqttModel } from '../../model/mqtt-model.ts'
import type { Reply } from '../codec/acks.ts'
import type { FieldReader } from '../codec/fields.ts'
import type { MqttError } from '../codec/mqtt-error.ts'
import type { PublishScan } from '../codec/publish.ts'
import type { PublishWriter, Recipient } from '../codec/publish-writer.ts'
import type { MqttCounters } from '../counters.ts'
import type { MqttSettings } from '../settings.ts'

/** What the connections of a gateway share. They handle one packet at a time, so that includes the codec. */
export interface MqttParts extends Pick<GatewayContext, 'broker' | 'budget' | 'turn'> {
  readonly amqp: AmqpModel
  readonly mqtt: MqttModel
  readonly gate: DeviceGate
  readonly settings: MqttSettings
  readonly counters: MqttCounters
  readonly log: Logger
  readonly ignored: IgnoredLog
  readonly random: Random
  readonly reader: FieldReader
  readonly scan: PublishScan
  readonly writer: PublishWriter
  /** Called when the sessions are loaded, or at the next tick. */
  readonly earlyClients: (() => void)[]
  /** See `WindowOwner`. */
  largestBytes: number
}

/** A connection, as its parts see it. */
export interface MqttPeer extends PeerConnection, Recipient {
  readonly parts: MqttParts
  readonly socket: Connection
  /** Whether it handles no more packets. */
  readonly isEnding: boolean
  send(reply: Reply): void
  /** Makes it handle the packets that have waited. */
  proceed(): void
  /** Closes it after the outstanding acknowledgements. @param error none if the client has asked for it */
  close(error?: MqttError): void
}
