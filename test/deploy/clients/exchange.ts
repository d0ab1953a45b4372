import type { Credentials } from '../traffic.ts'

/** Has one queue on each broker. */
export const CLIENTS_TOPIC = 'of-clients'

/** `host:port` of each protocol, as a client is configured. */
export type Addresses = Readonly<
  Record<'namesrv' | 'grpc' | 'kafka' | 'amqp' | 'amqpManagement' | 'mqtt' | 'openwire' | 'stomp', string>
>

/** What the clients of one place are told. */
export interface Plan {
  readonly addresses: Addresses
  /** The brokers that Kafka clients must be given. The networks of the test let them reach others too. */
  readonly kafkaBrokers: readonly string[]
  readonly user?: Credentials | undefined
  /** The file of the trusted certificates. Default: no TLS. */
  readonly ca?: string | undefined
}

/** Sends `name` as a message, and resolves when it has received it. Queues and groups get that name too. */
export type Exchange = (plan: Plan, name: string) => Promise<void>
