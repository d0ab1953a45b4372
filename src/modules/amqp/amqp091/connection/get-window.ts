import { SendWindow } from '../../../contract/send-window.ts'
import type { Window } from '../channel/session.ts'

/** A window that also paces `basic.get`. */
export class GetWindow extends SendWindow implements Window {
  #lastGet: Promise<unknown> | undefined

  inTurn(get: (done: () => void) => void): Promise<void> {
    const { peer } = this.owner
    const run = async (): Promise<void> => {
      await this.#lastGet
      if (peer.isBackedUp()) await new Promise<void>((resolve) => peer.whenWritten(resolve))
      await new Promise<void>(get)
    }
    const running = run()
    this.#lastGet = Promise.allSettled([running])
    return running
  }
}
