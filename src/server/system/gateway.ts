import type { Authority } from '../../auth/authority.ts'
import type { Endpoint } from '../../base/host.ts'
import type { Peer } from '../../base/peer.ts'
import type { Turn } from '../../base/turn.ts'
import type { Alerting } from '../../broker/alerts/alerting.ts'
import type { Broker } from '../../broker/broker.ts'
import type { RegistrationHistory } from '../../cluster/registration/broker-registration.ts'
import type { DirectAddresses } from '../../remoting/direct-addresses.ts'
import type { Auth } from '../../security/auth.ts'
import type { ConnectionBudget } from '../../transport/connection-budget.ts'
import type { LiveConfig } from '../config/live-config.ts'
import type { GrpcPort } from '../grpc/grpc-port.ts'
import type { KafkaPort } from '../kafka/kafka-port.ts'
import type { Histories } from './histories.ts'
import { listenFor, type PortUse } from '../config/listening.ts'

/** Serves the clients of one protocol. */
export interface Gateway {
  /**
   * Accepts connections at an address. Can be called for several addresses.
   * @returns the address with the port that was really used
   * @throws MqError portTaken
   */
  listen(at: Endpoint): Promise<Endpoint>
  /** From now on, refuses requests that the authority does not allow. */
  protect(authority: Authority): void
  /** Called when all gateways of the broker listen, to register the broker elsewhere. */
  announce?(): Promise<void>
  /** Why clients cannot find the broker although `announce` was called. Undefined if they can. */
  readonly registrationProblem?: string | undefined
  /** Accepts no more connections, and resolves when all current requests have their responses. */
  close(): Promise<void>
}

/** Parts that all gateways of a process share. */
export interface SharedParts {
  readonly turn: Turn
  readonly budget: ConnectionBudget
  readonly config: LiveConfig
  readonly auth: Auth
  readonly histories: Histories
  /** Undefined if the process does not check for alerts. */
  readonly alerting?: Alerting | undefined
  /** The gRPC port opens before a broker starts, unless gRPC is off. */
  readonly grpcPort: GrpcPort
  /** The Kafka port opens before a broker starts. Undefined if Kafka is off. */
  readonly kafkaPort: KafkaPort | undefined
  readonly registrationHistory: RegistrationHistory
  /** See `ListedBroker`. */
  readonly startId: string
  /** Where the broker reaches others. */
  readonly direct: DirectAddresses
  /** Whether a client may change settings. */
  readonly mayChangeSettings: (peer: Peer) => boolean
}

/** Parts for a gateway of a broker. */
export interface GatewayParts extends SharedParts {
  readonly broker: Broker
  /** `host:port` of the NameServers that the broker registers with. */
  readonly namesrvAddrs: readonly string[]
  /** Called when another broker has the name of this one at all NameServers. */
  readonly onNameLost?: (holder: string) => void
  /** Called when another broker claims this broker's name, or has it at some NameServers. */
  readonly onNameWanted?: (address: string) => void
}

/** A port for a gateway, with its setting. */
export interface GatewayPort extends PortUse {
  readonly port: number
}

/** A kind of gateway. `System` needs nothing else of a protocol. */
export interface GatewayKind {
  ports(parts: GatewayParts): readonly GatewayPort[]
  make(parts: GatewayParts): Gateway
}

/**
 * Lets a gateway listen on a port.
 * @returns the address with the port that is really used
 * @throws MqError portTaken, badSetting
 */
export function openPort(gateway: Gateway, host: string, { port, ...use }: GatewayPort): Promise<Endpoint> {
  const at = { host, port }
  return listenFor(use, at, () => gateway.listen(at))
}
