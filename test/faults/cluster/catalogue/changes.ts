import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import type { AdminRequest } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { JsonFields } from '#ternmq/protocol/json/json-fields.ts'
import { eventually, until } from '../../../harness/eventually.ts'
import type { Lab } from '../../lab.ts'
import { verdictsOf } from '../checker.ts'
import type { Loops } from '../loops.ts'
import { nowUs, type Operation } from '../operations.ts'
import { PATIENCE_MS } from '../patience.ts'
import { REST_MS } from './clients.ts'
import { GROUP_NAMES, type Machines } from './machines.ts'

/** Consumer groups. The value of each is its `retryMaxTimes`. */
const REGISTERS = ['first', 'second'] as const
const CONSTANT = 'constant'

const USER = 'collector'
/** A user can have no more policy entries. */
const GRANTS_MAX = 1000

const RESPONSE_MS_MAX = 8000

/** Changes and reads entries of the catalogue through any member of each group, with the requests of mqadmin. */
export class Changes {
  readonly operations: Operation[] = []
  readonly #machines: Machines
  readonly #random: Random
  readonly #granted: string[] = []
  readonly #stale: string[] = []
  #lastValue = 0
  #grantCount = 0

  constructor(machines: Machines, random: Random) {
    this.#machines = machines
    this.#random = random
  }

  async start(loops: Loops): Promise<void> {
    await this.#machines.insist(`acl create-user ${USER} --password secret-of-${USER}`)
    for (const key of [...REGISTERS, CONSTANT]) await eventually(() => this.#set(this.#member(), key, 0))
    for (const group of GROUP_NAMES) {
      loops.add(2 * REST_MS, () => this.#write(this.#member(group), this.#pick(REGISTERS)))
      loops.add(REST_MS, () => this.#read(this.#member(group), this.#pick(REGISTERS)))
      loops.add(6 * REST_MS, () => this.#grant(this.#member(group)))
    }
  }

  /** Waits until all servers have confirmed a new password. */
  async untilConfirmed(): Promise<void> {
    await this.#machines.insist(`acl update-user ${USER} --password secret-${++this.#lastValue}`)
  }

  /** Ends the history with a read of each entry at each member, and checks the grants there. */
  async checkMembers(): Promise<string> {
    assert.deepEqual(this.#stale, [])
    assert.ok(this.#granted.length > 0, 'no grant was confirmed')
    for (const address of GROUP_NAMES.flatMap((group) => this.#machines.membersOf(group))) {
      assert.deepEqual(await this.#missingAt(address), [], `${address} lacks grants`)
      for (const key of REGISTERS) {
        const { length } = this.operations
        const isRead = () => this.#read(address, key).then(() => this.operations.length > length)
        await until(isRead, { what: `a read at ${address}`, withinMs: PATIENCE_MS })
      }
    }
    return `${this.#granted.length} of ${this.#grantCount} grants to one user confirmed, 0 lost, 0 stale reads`
  }

  /** Lets one read return the value that a confirmed write had replaced. */
  async checkFalsified(lab: Lab): Promise<string> {
    const read = this.operations.findLast(({ kind }) => kind === 'read') ?? assert.fail('nothing was read')
    const writeBefore = ({ callUs, key }: Operation): Operation =>
      this.operations.findLast(
        (each) => each.kind === 'write' && each.key === key && (each.returnUs ?? callUs) < callUs,
      ) ?? assert.fail('too few writes were confirmed')
    const { value } = writeBefore(writeBefore(read))
    const verdicts = await verdictsOf(
      lab,
      this.operations.map((each) => (each === read ? { ...read, value } : each)),
    )
    assert.deepEqual(
      verdicts.filter((line) => !line.startsWith('Ok ')),
      [`Illegal entry ${read.key}`],
    )
    return `one read of ${value} instead of ${read.value}`
  }

  async #write(address: string, key: string): Promise<void> {
    if (!this.#machines.requests.isConnected(address)) return
    const [value, callUs] = [++this.#lastValue, nowUs()]
    const returnUs = (await this.#set(address, key, value)) ? nowUs() : undefined
    this.operations.push({ model: 'entry', kind: 'write', key, value, callUs, returnUs })
  }

  /** A query reads the group's copy, which may be behind. A change without an effect makes it current. */
  async #read(address: string, key: string): Promise<void> {
    const callUs = nowUs()
    if (!(await this.#set(address, CONSTANT, 0))) return
    const body = await this.#ask(address, {
      code: RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG,
      extFields: { group: key },
    })
    if (!body) return
    const value = JsonFields.ofBody(body, key).integer('retryMaxTimes')
    this.operations.push({ model: 'entry', kind: 'read', key, value, callUs, returnUs: nowUs() })
  }

  /** All grants extend one entry, so they conflict. Any member must have a confirmed one at once. */
  async #grant(address: string): Promise<void> {
    if (this.#grantCount >= GRANTS_MAX) return
    const [subject, resource] = [`User:${USER}`, `Topic:t${++this.#grantCount}`]
    const policies = [{ policyType: 'Custom', entries: [{ resource, actions: ['Pub'], decision: 'Allow' }] }]
    const body = Buffer.from(JSON.stringify({ subject, policies }))
    if (!(await this.#ask(address, { code: RequestCode.AUTH_UPDATE_ACL, extFields: { subject }, body })))
      return
    this.#granted.push(resource)
    const other = this.#member()
    const missing = await this.#missingAt(other)
    if (missing?.length) this.#stale.push(`${new Date().toISOString()} ${other} lacks ${missing}`)
  }

  async #missingAt(address: string): Promise<string[] | undefined> {
    const due = [...this.#granted]
    const body = await this.#ask(address, {
      code: RequestCode.AUTH_GET_ACL,
      extFields: { subject: `User:${USER}` },
    })
    return body && due.filter((resource) => !body.includes(`"${resource}"`))
  }

  async #set(address: string, groupName: string, retryMaxTimes: number): Promise<boolean> {
    const body = Buffer.from(JSON.stringify({ groupName, retryMaxTimes }))
    return (
      (await this.#ask(address, { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })) !==
      undefined
    )
  }

  /** @returns the body of a successful response */
  async #ask(address: string, request: AdminRequest): Promise<Buffer | undefined> {
    const response = await this.#machines.requests.ask(address, request, RESPONSE_MS_MAX)
    return response?.code === 0 ? response.body : undefined
  }

  #member(group: string = this.#pick(GROUP_NAMES)): string {
    return this.#pick(this.#machines.membersOf(group))
  }

  #pick(texts: readonly string[]): string {
    return texts[randomBelow(this.#random, texts.length)] as string
  }
}
