import { MqError } from '../base/errors.ts'
import type { Clock, Timer } from '../base/host.ts'
import { ISOLATED_FIELD } from '../protocol/frame/group-state.ts'
import type { CommandParts, RemotingCommand } from '../protocol/frame/remoting-command.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import type { RemotingClient } from './remoting-client.ts'

const REQUEST_TIMEOUT_MS = 3000

/**
 * Time without a response after which the next server is asked as well. A machine that is down does
 * not even refuse connections, and callers must not wait for it.
 */
const ASK_NEXT_AFTER_MS = 300

export interface ServerListParts {
  readonly clock: Clock
  readonly client: Pick<RemotingClient, 'invoke'>
  /** Index of the first server to ask. Default: 0. */
  readonly start?: number
  /** Called when the next server is asked because this one has failed, or does not respond. */
  readonly onSkipped: (address: string, error: unknown) => void
}

/** A list of interchangeable NameServers, with failover. The one that responded last is asked first. */
export class ServerList {
  readonly addresses: readonly string[]
  readonly #parts: ServerListParts
  #currentIndex: number
  #lastResponderIndex = 0

  /** @param addresses `host:port` */
  constructor(addresses: readonly string[], parts: ServerListParts) {
    this.addresses = addresses
    this.#parts = parts
    this.#currentIndex = (parts.start ?? 0) % addresses.length
  }

  /** The server that is asked first. */
  get current(): string {
    return this.addresses[this.#currentIndex] ?? ''
  }

  /** Makes the next request start with the server that follows the last responding one. */
  skip(): void {
    this.#currentIndex = (this.#lastResponderIndex + 1) % this.addresses.length
  }

  /**
   * Returns the first response with any code; a "busy" one only if no other comes. If a server reports that it is cut
   * off from the cluster, the next one is asked. Several servers may get the request.
   * @throws the last error when all servers have failed
   */
  async invoke(command: Omit<CommandParts, 'opaque'>): Promise<RemotingCommand> {
    const response = await this.#invoke(command)
    if (response.extFields[ISOLATED_FIELD] === undefined || this.addresses.length === 1) return response
    this.skip()
    return this.#invoke(command)
  }

  #invoke(command: Omit<CommandParts, 'opaque'>): Promise<RemotingCommand> {
    let busy: RemotingCommand | undefined
    return this.firstSuccess(async (address) => {
      const response = await this.#parts.client.invoke(address, command, REQUEST_TIMEOUT_MS)
      if (response.code === ResponseCode.SYSTEM_BUSY) {
        busy = response
        throw new MqError('busy', `NameServer ${address} is busy: ${response.remark}`)
      }
      if (response.code !== ResponseCode.GO_AWAY) return response
      throw new MqError('shuttingDown', `NameServer ${address} is shutting down`)
    }).catch((error) => busy ?? Promise.reject(error))
  }

  /**
   * Calls `ask` for one server after another, until one succeeds. Does not wait long for a server
   * before it asks the next one.
   * @throws the last error when all servers have failed
   */
  firstSuccess<Value>(ask: (address: string) => Promise<Value>): Promise<Value> {
    const { addresses } = this
    const { clock, onSkipped } = this.#parts
    const start = this.#currentIndex
    return new Promise((resolve, reject) => {
      let [asked, failed, isDone] = [0, 0, false]
      let timer: Timer | undefined
      const askNext = (): void => {
        const index = (start + asked++) % addresses.length
        const address = addresses[index] ?? ''
        const turn = asked
        const skip = (error: unknown): void => {
          if (isDone || turn !== asked) return
          timer?.cancel()
          onSkipped(address, error)
          if (asked < addresses.length) askNext()
        }
        if (asked < addresses.length) {
          const silent = new MqError('timeout', `no response within ${ASK_NEXT_AFTER_MS} ms`)
          timer = clock.after(ASK_NEXT_AFTER_MS, () => skip(silent))
        }
        ask(address).then(
          (value) => {
            if (isDone) return
            isDone = true
            timer?.cancel()
            this.#currentIndex = index
            this.#lastResponderIndex = index
            resolve(value)
          },
          (error: unknown) => {
            skip(error)
            if (++failed === addresses.length) reject(error)
          },
        )
      }
      askNext()
    })
  }
}
