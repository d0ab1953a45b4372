import { messageOf } from '../../base/errors.ts'
import { highestOf } from '../../base/lists.ts'
import type { Scope } from '../../base/scope.ts'
import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import { CatalogueJoinDecision, mustWaitError } from './join-decision.ts'
import type { CatalogueParticipant } from './participant.ts'
import { statusesIn } from './survey.ts'

const RETRY_MS_MIN = 25
const RETRY_MS_MAX = 500

/** Once a start takes this long, the broker logs why it waits, or serves with an outdated catalogue if it may. */
const NORMAL_START_MS = 1500

/**
 * The catalogue revision to apply before serving. A final one is the keeper's and replaces earlier ones, even if it is
 * lower after a forced keeper change.
 */
type RequiredRevision = { readonly revision: number; readonly isFinal: boolean }

/** Joins or catches up with the catalogue, so that a waiting broker may serve clients. Runs until its scope closes. */
export class CatalogueAdmission {
  readonly #participant: CatalogueParticipant
  readonly #scope: Scope
  readonly #joinDecision: CatalogueJoinDecision
  readonly #epochAtStart: string
  /** Whether the broker serves clients even if it cannot catch up with the catalogue. */
  #mayServeOutdated: boolean
  /** The catalogue copy's epoch when the required revision was set. Undefined before that. */
  #requiredRevisionEpoch: string | undefined
  #isUnregistered = false
  #loggedProblem: string | undefined

  constructor(own: CatalogueParticipant, scope: Scope) {
    const { broker, membership } = own
    this.#participant = own
    this.#scope = scope
    this.#joinDecision = new CatalogueJoinDecision(own)
    this.#epochAtStart = broker.catalogue.position.epoch
    this.#mayServeOutdated = membership.wasCleared || membership.settings.startWithoutCatalogue
    scope.every(NORMAL_START_MS, () =>
      this.#mayServeOutdated ? this.#serveOutdated() : this.#logWaitReason(),
    )
  }

  async run(): Promise<void> {
    const { broker, clearance } = this.#participant
    const { catalogue } = broker
    for (let pauseMs = RETRY_MS_MIN; !this.#scope.isClosed; pauseMs = Math.min(1.3 * pauseMs, RETRY_MS_MAX)) {
      const { isJoined } = catalogue
      try {
        await (isJoined ? this.#catchUp() : this.#joinOrStayOutside())
      } catch (error) {
        if (this.#scope.isClosed) return
        clearance.refuseClients(messageOf(error))
        if (this.#mayServeOutdated && isJoined && this.#requiredRevisionEpoch === undefined)
          this.#serveOutdated()
        await catalogue.until(() => catalogue.isJoined !== isJoined, pauseMs)
      }
    }
  }

  async #joinOrStayOutside(): Promise<void> {
    const { catalogue, host } = this.#participant.broker
    const reason = await this.#joinDecision.decide()
    if (reason === undefined || catalogue.isJoined || this.#scope.isClosed) return
    host.log.info(
      {},
      `this broker stays outside the catalogue, because ${reason}. See: ternmq cluster upgrade`,
    )
    this.#allowServing()
  }

  async #catchUp(): Promise<void> {
    const { broker, clearance, membership } = this.#participant
    const { catalogue } = broker
    const { epoch } = catalogue.position
    if (
      this.#requiredRevisionEpoch === undefined ||
      (epoch !== this.#requiredRevisionEpoch && catalogue.applied < clearance.requiredRevision)
    ) {
      const before = clearance.requiredRevision
      const { isFinal, revision } = await (membership.isLeader && catalogue.isKeeper
        ? this.#requiredRevisionAsKeeper()
        : this.#requiredRevisionFromKeeper())
      clearance.requiredRevision =
        isFinal && clearance.requiredRevision === before
          ? revision
          : Math.max(clearance.requiredRevision, revision)
      this.#requiredRevisionEpoch = epoch
    }
    await catalogue.until(() => catalogue.applied >= clearance.requiredRevision, RETRY_MS_MAX)
    if (catalogue.applied < clearance.requiredRevision)
      throw mustWaitError(
        `it has applied revision ${catalogue.applied} of ${clearance.requiredRevision}${membership.isLeader ? '' : ', and needs its leader for the rest'}`,
      )
    this.#allowServing()
  }

  /** Checks that no group is ahead of this keeper: its store may be an old backup, or it may have been replaced. */
  async #requiredRevisionAsKeeper(): Promise<RequiredRevision> {
    const { broker, keeper, remote } = this.#participant
    const { catalogue } = broker
    const ahead = (await remote.sampleBrokers()).find(
      ({ group, position }) => group !== catalogue.group && keeper.isBehind(position),
    )
    // Groups that are ahead are a problem only within the same epoch. A forced keeper change begins a new one.
    if (ahead && catalogue.position.epoch === this.#epochAtStart)
      throw mustWaitError(
        `${ahead.group} has revision ${ahead.position.head}, which this keeper lacks. This store is an older backup, or another group has taken over. See: ternmq cluster recover-catalogue`,
      )
    return { revision: await keeper.head(), isFinal: true }
  }

  async #requiredRevisionFromKeeper(): Promise<RequiredRevision> {
    const { broker, cluster, remote, membership } = this.#participant
    const { group, position } = broker.catalogue
    const head = await remote.head({ from: position, group }).catch(messageOf)
    if (typeof head === 'string') return this.#requiredRevisionFromGroup(head)
    const { conflict, isRemoved, revision } = head
    if (isRemoved && !membership.settings.startWithoutCatalogue) {
      this.#mayServeOutdated = false
      this.#isUnregistered = true
      await cluster.registration.unregister()
    }
    if (conflict !== '')
      throw mustWaitError(isRemoved ? conflict : `${conflict}. See: ternmq cluster recover-catalogue`)
    return { revision, isFinal: true }
  }

  /** Asks this group's members for the catalogue revision while the keeper is down. A running one has all changes. */
  async #requiredRevisionFromGroup(keeperProblem: string): Promise<RequiredRevision> {
    const { broker, cluster, groups } = this.#participant
    const vouches = (status: CatalogueStatus): boolean =>
      status.isCleared && status.isJoined && !groups.hasOtherCatalogue(status)
    const answers = await groups.statusesOf(broker.catalogue.group, {
      more: cluster.nodes().map(({ address }) => address),
      isEnough: (status) => this.#mayServeOutdated || (status.isLeader && vouches(status)),
    })
    const revision = highestOf([
      0,
      ...statusesIn(answers)
        .filter(vouches)
        .map(({ applied }) => applied),
    ])
    if (revision > 0 && !this.#isUnregistered) return { revision, isFinal: false }
    throw mustWaitError(
      `the keeper is unavailable (${keeperProblem}). Start it, or set startWithoutCatalogue to serve with outdated users and topics`,
    )
  }

  #logWaitReason(): void {
    const { broker, clearance } = this.#participant
    if (clearance.problem && clearance.problem !== this.#loggedProblem)
      broker.host.log.warn({}, clearance.problem)
    this.#loggedProblem = clearance.problem
  }

  #serveOutdated(): void {
    const { broker, clearance } = this.#participant
    broker.host.log.warn(
      { reason: clearance.problem },
      'serving clients although users and topics may be outdated',
    )
    this.#allowServing()
  }

  #allowServing(): void {
    const { broker, clearance, cluster } = this.#participant
    if (this.#scope.isClosed) return
    if (this.#loggedProblem) broker.host.log.info({}, 'this broker no longer waits for the catalogue')
    clearance.allowClients()
    if (this.#isUnregistered) void cluster.registration.announce()
  }
}
