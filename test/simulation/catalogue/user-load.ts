import assert from 'node:assert/strict'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { Caller } from './caller.ts'
import { createUser, deleteUser, PASSWORD, updateUser } from './requests.ts'
import { anyOf, note, type Stage } from './stage.ts'

/** So many users are ready for a revocation during a fault. */
export const USER_COUNT = 6

/** I51: creates users, revokes their credentials, and uses these at all servers. No name is created twice. */
export class UserLoad {
  readonly caller: Caller
  readonly #stage: Stage
  readonly #valid: string[] = []
  /** Their revocation has failed, and is repeated. */
  readonly #doubtful: string[] = []
  readonly #revoked: string[] = []
  #count = 0

  constructor(stage: Stage) {
    this.#stage = stage
    this.caller = new Caller(stage.world, '10.0.1.1')
  }

  async create(): Promise<void> {
    const name = `user${this.#count++}`
    if (await this.caller.succeeds(this.#anyBroker, createUser(name))) this.#valid.push(name)
  }

  async step(): Promise<void> {
    await Promise.all([this.#valid.length < USER_COUNT && this.create(), this.#revoke()])
  }

  /** Uses the credentials that were revoked last. */
  async probe(server: ServerMachine): Promise<void> {
    const name = this.#revoked.at(-1)
    if (name !== undefined && (await this.#isAccepted(server, name)))
      this.#stage.failure ??= new Error(`I51: ${server.address} accepts ${name} after the revocation`)
  }

  async check(): Promise<void> {
    await this.create()
    assert(this.#valid.length > 0, 'I14: no user can be created')
    const checkAt = async (server: ServerMachine): Promise<void> => {
      for (const name of this.#valid)
        assert(await this.#isAccepted(server, name), `I50: ${server.address} refuses ${name}`)
      for (const name of this.#revoked)
        assert(!(await this.#isAccepted(server, name)), `I51: ${server.address} accepts ${name}`)
    }
    await Promise.all(this.#servers.map(checkAt))
  }

  get #servers(): ServerMachine[] {
    return [this.#stage.site.namesrv, ...this.#stage.site.machines]
  }

  get #anyBroker(): ServerMachine {
    return anyOf(this.#stage.random, this.#stage.site.machines)
  }

  async #revoke(): Promise<void> {
    const { log, random } = this.#stage
    const name = anyOf(random, [this.#doubtful, this.#valid]).shift() ?? this.#valid.shift()
    if (name === undefined) return
    const ways = [
      deleteUser(name),
      updateUser(name, { password: 'next-secret' }),
      updateUser(name, { userStatus: 'disable' }),
    ]
    const isConfirmed = await this.caller.succeeds(this.#anyBroker, anyOf(random, ways))
    note(this.#stage, isConfirmed ? 'revocation confirmed' : 'revocation failed')
    if (!isConfirmed) return void this.#doubtful.push(name)
    log.info({ name }, 'REVOKED')
    this.#revoked.push(name)
    await Promise.all(this.#servers.map((server) => this.probe(server)))
  }

  /** A Raft follower responds to this request without its leader. */
  #isAccepted(server: ServerMachine, accessKey: string): Promise<boolean> {
    const code =
      server === this.#stage.site.namesrv
        ? RequestCode.GET_BROKER_CLUSTER_INFO
        : RequestCode.TERN_GET_CATALOGUE_STATUS
    return this.caller.succeeds(server, { code, extFields: {} }, { accessKey, secretKey: PASSWORD })
  }
}
