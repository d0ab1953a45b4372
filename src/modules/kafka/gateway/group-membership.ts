import { messageOf } from '../../../base/errors.ts'
import { RateLimitedLog } from '../../../base/rate-limited-log.ts'
import { Scope } from '../../../base/scope.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { Cluster } from '../../../cluster/cluster.ts'
import { kafkaState } from '../model/kafka-state.ts'
import { forgetRemovedGroups, isJoinPending, joinKafkaCluster, recordPort } from './cluster/cluster-join.ts'
import { linkPeers, type Wire } from './cluster/peer-link.ts'
import type { KafkaSettings, LeaderParts } from './kafka-parts.ts'
import { LEADER_SERVICES } from './leader-services.ts'

/** How often membership is rechecked. No event fires when a master starts to lead or the feature level rises. */
const UPDATE_MS = 1000

const RETRY_MS_MIN = 20
const WARN_AFTER_MS = 10_000

interface GroupMembershipParts {
  readonly cluster: Pick<Cluster, 'clearance' | 'role'> & Wire
  readonly port: { readonly isServed: boolean; readonly gateway: object | undefined }
  readonly settings: KafkaSettings
}

/** Joins this broker's group to the Kafka cluster, and runs the leader services while this broker leads. */
export class GroupMembership {
  readonly #parts: LeaderParts
  readonly #cluster: GroupMembershipParts['cluster']
  readonly #port: GroupMembershipParts['port']
  #services: Scope | undefined
  #isJoining = false

  constructor(broker: Broker, { cluster, port, settings }: GroupMembershipParts) {
    const { host, scope } = broker
    const state = broker.feature(kafkaState)
    const { peers } = state
    this.#parts = { broker, settings, state, log: new RateLimitedLog(host.log, host.clock) }
    this.#cluster = cluster
    this.#port = port
    // Serve peer calls only while the gateway exists: a leader that is handing over has drained its gateway.
    linkPeers(
      peers,
      cluster,
      () => this.#services !== undefined && (port.gateway !== undefined || !port.isServed),
    )
    peers.watch(this.update)
    scope.onClose(cluster.clearance.watch(this.update))
    scope.onClose(this.update)
    scope.every(UPDATE_MS, this.update)
  }

  readonly update = (): void => {
    const { broker, state } = this.#parts
    if (!this.#leads || !state.peers.isMember) {
      this.#services?.close()
      this.#services = undefined
    } else if (!this.#services) {
      const scope = new Scope(broker.host.clock)
      this.#services = scope
      for (const start of LEADER_SERVICES) start(this.#parts, scope)
      scope.every(UPDATE_MS, () => this.#updateCatalogueEntries())
    }
    if (this.#mustJoin && !this.#isJoining) void this.#joinCluster()
  }

  get #leads(): boolean {
    const { broker, state } = this.#parts
    const { clearance, role } = this.#cluster
    return state.peers.isStarted && !broker.scope.isClosed && clearance.isCleared && role === 'leader'
  }

  get #mustJoin(): boolean {
    return this.#port.isServed && this.#leads && isJoinPending(this.#parts)
  }

  async #joinCluster(): Promise<void> {
    const { broker, log, state } = this.#parts
    const { clock } = broker.host
    const sinceMs = clock.monoMs()
    this.#isJoining = true
    // Yield first, so that joining does not run inside the catalogue change that triggered this call.
    await broker.scope.sleep(0)
    while (this.#mustJoin) {
      const waitedMs = clock.monoMs() - sinceMs
      await joinKafkaCluster(this.#parts, waitedMs).catch((error) =>
        log[waitedMs < WARN_AFTER_MS ? 'debug' : 'warn'](
          { reason: messageOf(error) },
          'this group has not entered the Kafka cluster yet',
        ),
      )
      await broker.scope.sleep(Math.min(RETRY_MS_MIN + waitedMs / 4, UPDATE_MS))
    }
    this.#isJoining = false
    const { clusterId, isMember, number } = state.peers
    if (isMember) broker.host.log.info({ clusterId, number }, 'entered the Kafka cluster')
  }

  async #updateCatalogueEntries(): Promise<void> {
    const { log, state } = this.#parts
    try {
      await recordPort(this.#parts, this.#port.isServed)
      if (state.peers.groups[0] === state.peers.own) await forgetRemovedGroups(this.#parts)
    } catch (error) {
      log.debug({ error: messageOf(error) }, 'could not update the groups of the Kafka cluster')
    }
  }
}
