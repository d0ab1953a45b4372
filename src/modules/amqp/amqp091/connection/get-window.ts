import { SendWindow } from '../../../contract/send-window.ts'
import type { DeliveryWindow } from '../channel/session.ts'

/** A connection's delivery flow control, which also runs `basic.get` requests one at a time. */
export class GetWindow extends SendWindow implements DeliveryWindow {
  #lastGet: Promise<unknown> | undefined

  enqueueGet(get: (done: () => void) => void): Promise<void> {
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
