import { MqError } from '#ternmq/base/errors.ts'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Timer } from '#ternmq/base/host.ts'
import { Turn } from '#ternmq/base/turn.ts'
import { reasonIfIgnored } from '#ternmq/protocol/frame/ignored-change.ts'
import type { RemotingCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import { type Credentials, RequestSigner } from '#ternmq/protocol/frame/signature.ts'
import { RemotingClient } from '#ternmq/remoting/remoting-client.ts'
import { RequestDispatcher } from '#ternmq/remoting/request-dispatcher.ts'
import { NAMESRV } from '../kafka/fault-steps.ts'
import { Machine, type World } from '../machine/machine.ts'
import { ROOT } from './joined-groups.ts'
import type { Command } from './requests.ts'

const TIMEOUT_MS = 3000

/** A slave responds with SUCCESS to changes that it ignores. */
export function confirms(response: RemotingCommand | undefined): boolean {
  return response?.code === ResponseCode.SUCCESS && reasonIfIgnored(response) === undefined
}

/** A machine that sends single requests to chosen servers, and repeats none. */
export class Caller extends Machine {
  readonly #clients = new Map<string, RemotingClient>()
  #next: Timer | undefined
  #restart = (): void => undefined

  constructor(world: World, address: string) {
    super(world, address, 1024 * 1024)
  }

  /** Begins a step after each random pause, also while earlier steps still wait. */
  repeat(pauseMsMax: number, step: () => Promise<void>): void {
    this.#restart = () => {
      this.#next = this.clock.after(randomBelow(this.host.random, pauseMsMax), () => {
        this.#restart()
        void step()
      })
    }
    this.#restart()
  }

  stop(): void {
    this.#next?.cancel()
    this.#restart = () => undefined
  }

  crash(): void {
    this.crashAs('kill')
    this.#clients.clear()
    this.#restart()
  }

  /** @returns undefined without a response */
  async ask(
    { address }: Machine,
    command: Command,
    credentials: Credentials = ROOT,
  ): Promise<RemotingCommand | undefined> {
    const port = address === NAMESRV ? 9876 : 10_911
    try {
      const response = await this.#clientOf(credentials).invoke(`${address}:${port}`, command, TIMEOUT_MS)
      const { code, remark } = response
      this.host.log.debug(
        { address, user: credentials.accessKey, ...command.extFields, code, remark },
        `ASKED ${command.code}`,
      )
      return response
    } catch (error) {
      if (error instanceof MqError) return undefined
      throw error
    }
  }

  async succeeds(server: Machine, command: Command, credentials?: Credentials): Promise<boolean> {
    return confirms(await this.ask(server, command, credentials))
  }

  #clientOf(credentials: Credentials): RemotingClient {
    const { host } = this
    const client =
      this.#clients.get(credentials.accessKey) ??
      new RemotingClient({
        ...host,
        turn: new Turn(host.clock),
        dispatcher: new RequestDispatcher(host.log),
        signer: new RequestSigner(credentials),
      })
    this.#clients.set(credentials.accessKey, client)
    return client
  }
}
