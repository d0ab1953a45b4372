import { MessageFrames } from '../codec/message-frames.ts'
import { type Fields, type MethodName, methodFrame } from '../codec/methods.ts'
import type { Session } from './session.ts'

/** The sending side of a channel. */
export class ChannelOutput {
  readonly session: Session
  readonly number: number
  /** False once nothing may be sent on this channel. A new channel may then have its number. */
  isOpen = true
  #frames: MessageFrames | undefined

  constructor(session: Session, number: number) {
    this.session = session
    this.number = number
  }

  send<Name extends MethodName>(name: Name, fields?: Partial<Fields<Name>>): void {
    if (!this.isOpen) return
    this.session.peer.output.append(methodFrame(this.number, name, fields))
    this.session.peer.markDirty()
  }

  /** Returns the writer for message frames, which are sent at the end of the turn. The channel must be open. */
  frames(): MessageFrames {
    const { peer, terms } = this.session
    peer.markDirty()
    this.#frames ??= new MessageFrames(peer.output, this.number, terms.frameBytesMax)
    return this.#frames
  }
}
