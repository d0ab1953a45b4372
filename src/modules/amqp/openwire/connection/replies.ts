import { putInt32 } from '../../../../protocol/bytes/big-endian.ts'
import type { PeerConnection } from '../../../../transport/peer-connection.ts'
import type { Reason, Refusal } from '../../jms/model/refusal.ts'
import { CONNECTION_ERROR, EXCEPTION_RESPONSE, RESPONSE } from '../codec/commands.ts'
import { frameOf, type Shape, type throwable, type ValueOf } from '../codec/shape.ts'
import type { WireFormat } from './handshake.ts'

/** A pending reply: the id of a command that needs a response, or a callback. */
export type ReplyToken = number | { answered(refusal: Refusal | undefined): void }

const EXCEPTION_CLASSES: Readonly<Record<Exclude<Reason, 'security'>, string>> = {
  clientId: 'InvalidClientIDException',
  selector: 'InvalidSelectorException',
  destination: 'InvalidDestinationException',
  resource: 'ResourceAllocationException',
  rolledBack: 'TransactionRolledBackException',
  locked: 'JMSException',
  unsupported: 'JMSException',
  invalid: 'JMSException',
  unavailable: 'JMSException',
  internal: 'JMSException',
}

const RESPONSE_BYTES = 14

/** Writes the broker's OpenWire commands and responses. */
export class Replies {
  readonly peer: PeerConnection
  readonly agreement: WireFormat

  constructor(peer: PeerConnection, agreement: WireFormat) {
    this.peer = peer
    this.agreement = agreement
  }

  send<T>(of: Shape<T>, value: Partial<NoInfer<T>>): void {
    this.peer.output.append(frameOf(this.agreement.version, of, value))
    this.peer.markDirty()
  }

  /** Sends a response. A refusal without a token goes to the client's `ExceptionListener`. */
  answer(token: ReplyToken | undefined, refusal: Refusal | undefined): void {
    if (typeof token === 'object') token.answered(refusal)
    else if (refusal) {
      const exception = this.#exceptionOf(refusal)
      if (token === undefined) this.send(CONNECTION_ERROR, { exception })
      else this.send(EXCEPTION_RESPONSE, { correlationId: token, exception })
    } else if (token !== undefined) this.#respond(token)
  }

  #respond(commandId: number): void {
    const { output } = this.peer
    output.reserve(RESPONSE_BYTES)
    const { at, buffer } = output
    putInt32(buffer, at, RESPONSE_BYTES - 4)
    buffer[at + 4] = RESPONSE.type
    putInt32(buffer, at + 5, 0)
    buffer[at + 9] = 0
    putInt32(buffer, at + 10, commandId)
    output.at += RESPONSE_BYTES
    this.peer.markDirty()
  }

  /**
   * Maps a refusal to a Java exception. `SecurityException` stops failover retries, and becomes `JMSSecurityException`.
   */
  #exceptionOf({ message, reason }: Refusal): ValueOf<typeof throwable> {
    const name =
      reason === 'security'
        ? 'java.lang.SecurityException'
        : `${this.agreement.jmsPackage}.${EXCEPTION_CLASSES[reason]}`
    return { name, text: message }
  }
}
