import { messageOf } from '../../base/errors.ts'
import { highestOf } from '../../base/lists.ts'
import type { Scope } from '../../base/scope.ts'
import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import { Newcomer, waiting } from './newcomer.ts'
import type { Participant } from './participant.ts'
import { statusesIn } from './survey.ts'

const RETRY_MS_MIN = 25
const RETRY_MS_MAX = 500

/** A normal start is over by then. After it, the reason is logged, and a broker that need not wait serves. */
const PATIENCE_MS = 1500

/** A final one comes from the keeper, and replaces earlier ones: after a take-over, it can be lower. */
type Floor = { readonly revision: number; readonly isFinal: boolean }

/** Works towards the clearance of a waiting broker, until its scope closes. */
export class Admission {
  readonly #own: Participant
  readonly #scope: Scope
  readonly #newcomer: Newcomer
  readonly #epochAtStart: string
  /** Whether the broker serves even if it cannot catch up. */
  #isLenient: boolean
  /** The epoch of the copy when the floor was set. Undefined before. */
  #floorEpoch: string | undefined
  #isUnregistered = false
  #logged: string | undefined

  constructor(own: Participant, scope: Scope) {
    const { broker, seat } = own
    this.#own = own
    this.#scope = scope
    this.#newcomer = new Newcomer(own)
    this.#epochAtStart = broker.catalogue.position.epoch
    this.#isLenient = seat.wasCleared || seat.settings.startWithoutCatalogue
    scope.every(PATIENCE_MS, () => (this.#isLenient ? this.#giveUp() : this.#log()))
  }

  async run(): Promise<void> {
    const { broker, clearance } = this.#own
    const { catalogue } = broker
    for (let pauseMs = RETRY_MS_MIN; !this.#scope.isClosed; pauseMs = Math.min(1.3 * pauseMs, RETRY_MS_MAX)) {
      const { isJoined } = catalogue
      try {
        await (isJoined ? this.#catchUp() : this.#enter())
      } catch (error) {
        if (this.#scope.isClosed) return
        clearance.hold(messageOf(error))
        if (this.#isLenient && isJoined && this.#floorEpoch === undefined) this.#giveUp()
        await catalogue.until(() => catalogue.isJoined !== isJoined, pauseMs)
      }
    }
  }

  async #enter(): Promise<void> {
    const { catalogue, host } = this.#own.broker
    const reason = await this.#newcomer.decide()
    if (reason === undefined || catalogue.isJoined || this.#scope.isClosed) return
    host.log.info(
      {},
      `this broker stays outside the catalogue, because ${reason}. See: ternmq cluster upgrade`,
    )
    this.#clear()
  }

  async #catchUp(): Promise<void> {
    const { broker, clearance, seat } = this.#own
    const { catalogue } = broker
    const { epoch } = catalogue.position
    if (
      this.#floorEpoch === undefined ||
      (epoch !== this.#floorEpoch && catalogue.applied < clearance.floor)
    ) {
      const before = clearance.floor
      const { isFinal, revision } = await (seat.isLeader && catalogue.isKeeper
        ? this.#ownFloor()
        : this.#keepersFloor())
      clearance.floor = isFinal && clearance.floor === before ? revision : Math.max(clearance.floor, revision)
      this.#floorEpoch = epoch
    }
    await catalogue.until(() => catalogue.applied >= clearance.floor, RETRY_MS_MAX)
    if (catalogue.applied < clearance.floor)
      throw waiting(
        `it has applied revision ${catalogue.applied} of ${clearance.floor}${seat.isLeader ? '' : ', and needs its leader for the rest'}`,
      )
    this.#clear()
  }

  /** The keeper's store can be an old backup, or another group can have taken over. */
  async #ownFloor(): Promise<Floor> {
    const { broker, keeper, remote } = this.#own
    const { catalogue } = broker
    const ahead = (await remote.others()).find(
      ({ group, position }) => group !== catalogue.group && keeper.isBehind(position),
    )
    // a take-over begins an epoch
    if (ahead && catalogue.position.epoch === this.#epochAtStart)
      throw waiting(
        `${ahead.group} has revision ${ahead.position.head}, which this keeper lacks. This store is an older backup, or another group has taken over. See: ternmq cluster recover-catalogue`,
      )
    return { revision: await keeper.head(), isFinal: true }
  }

  async #keepersFloor(): Promise<Floor> {
    const { broker, cluster, remote, seat } = this.#own
    const { group, position } = broker.catalogue
    const head = await remote.head({ from: position, group }).catch(messageOf)
    if (typeof head === 'string') return this.#groupsFloor(head)
    const { conflict, isRemoved, revision } = head
    if (isRemoved && !seat.settings.startWithoutCatalogue) {
      this.#isLenient = false
      this.#isUnregistered = true
      await cluster.registration.unregister()
    }
    if (conflict !== '')
      throw waiting(isRemoved ? conflict : `${conflict}. See: ternmq cluster recover-catalogue`)
    return { revision, isFinal: true }
  }

  /** A member that has run all the time has each change that was confirmed. */
  async #groupsFloor(keeperProblem: string): Promise<Floor> {
    const { broker, cluster, groups } = this.#own
    const vouches = (status: CatalogueStatus): boolean =>
      status.isCleared && status.isJoined && !groups.isStranger(status)
    const answers = await groups.statusesOf(broker.catalogue.group, {
      more: cluster.nodes().map(({ address }) => address),
      isEnough: (status) => this.#isLenient || (status.isLeader && vouches(status)),
    })
    const revision = highestOf([
      0,
      ...statusesIn(answers)
        .filter(vouches)
        .map(({ applied }) => applied),
    ])
    if (revision > 0 && !this.#isUnregistered) return { revision, isFinal: false }
    throw waiting(
      `the keeper is unavailable (${keeperProblem}). Start it, or set startWithoutCatalogue to serve with outdated users and topics`,
    )
  }

  #log(): void {
    const { broker, clearance } = this.#own
    if (clearance.problem && clearance.problem !== this.#logged) broker.host.log.warn({}, clearance.problem)
    this.#logged = clearance.problem
  }

  #giveUp(): void {
    const { broker, clearance } = this.#own
    broker.host.log.warn(
      { reason: clearance.problem },
      'serving clients although users and topics may be outdated',
    )
    this.#clear()
  }

  #clear(): void {
    const { broker, clearance, cluster } = this.#own
    if (this.#scope.isClosed) return
    if (this.#logged) broker.host.log.info({}, 'this broker no longer waits for the catalogue')
    clearance.clear()
    if (this.#isUnregistered) void cluster.registration.announce()
  }
}
