import { putInt32 } from '../../../../protocol/bytes/big-endian.ts'
import type { PeerConnection } from '../../../../transport/peer-connection.ts'
import type { Reason, Refusal } from '../../jms/model/refusal.ts'
import { CONNECTION_ERROR, EXCEPTION_RESPONSE, RESPONSE } from '../codec/commands.ts'
import { frameOf, type Shape, type throwable, type ValueOf } from '../codec/shape.ts'
import type { Agreement } from './handshake.ts'

/** The id of a command that needs a response, or another action. */
export type Token = number | { answered(refusal: Refusal | undefined): void }

const CLASSES: Readonly<Record<Exclude<Reason, 'security'>, string>> = {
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

/** Writes the commands of the broker. */
export class Replies {
  readonly peer: PeerConnection
  readonly agreement: Agreement

  constructor(peer: PeerConnection, agreement: Agreement) {
    this.peer = peer
    this.agreement = agreement
  }

  send<T>(of: Shape<T>, value: Partial<NoInfer<T>>): void {
    this.peer.output.append(frameOf(this.agreement.version, of, value))
    this.peer.markDirty()
  }

  /** A refusal without a token reaches the `ExceptionListener` of the client. */
  answer(token: Token | undefined, refusal: Refusal | undefined): void {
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

  /** After a `SecurityException` at its login, a client with failover gives up. Applications get `JMSSecurityException`. */
  #exceptionOf({ message, reason }: Refusal): ValueOf<typeof throwable> {
    const name =
      reason === 'security'
        ? 'java.lang.SecurityException'
        : `${this.agreement.jmsPackage}.${CLASSES[reason]}`
    return { name, text: message }
  }
}
