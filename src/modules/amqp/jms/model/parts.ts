import type { HostAccounts } from '../../../../auth/host-accounts.ts'
import type { Random } from '../../../../base/host.ts'
import type { PeerConnection } from '../../../../transport/peer-connection.ts'
import type { SendWindow } from '../../../contract/send-window.ts'
import type { HostParts } from '../../connections/host-gateway.ts'
import type { HostPermit } from '../../model/access/host-permit.ts'
import type { Actor } from '../../model/types/clients.ts'
import type { VirtualHost } from '../../model/virtual-host.ts'
import type { Refusal } from './refusal.ts'
import type { Greeting } from './requests.ts'
import type { JmsSettings } from './settings.ts'

/** What the connections of a gateway share. */
export interface JmsParts extends HostParts {
  readonly accounts: HostAccounts
  readonly settings: JmsSettings
  readonly random: Random
}

/** A token stands for a request, such as its command id. */
export interface ClientPeer<Token> extends PeerConnection {
  readonly isTls: boolean
  /** Results come in the order of their requests. A refused send without a token has an empty list. */
  answer(tokens: readonly Token[], refusal: Refusal | undefined): void
  fail(error: unknown): void
}

/** A client in a virtual host, as its parts see it. */
export interface Session extends Actor {
  readonly parts: JmsParts
  readonly peer: PeerConnection
  readonly greeting: Greeting
  readonly host: VirtualHost
  readonly permit: HostPermit
  readonly window: SendWindow
  /** See `QueueMessage.origin`. */
  readonly origin: string
  readonly isEnded: boolean
  /** Logs and audits an error. */
  refusalOf(error: unknown): Refusal
  /** See `IgnoredLog`. */
  ignore(request: string): void
}
