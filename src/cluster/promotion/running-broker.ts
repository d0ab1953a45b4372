import { MqError } from '../../base/errors.ts'
import type { Endpoint, Host } from '../../base/host.ts'
import { StepRunner } from '../../base/steps.ts'
import { endpointText } from '../../base/written/address.ts'
import type { BrokerSettings } from '../../broker/broker-settings.ts'
import { Broker } from '../../broker/broker.ts'
import { roleHandlers } from '../../gateways/rocketmq/admin/role-requests.ts'
import type { RocketmqGateway } from '../../gateways/rocketmq/rocketmq-gateway.ts'
import { advertisedOf } from '../../server/config/addresses.ts'
import { brokerSettingsOf, followConfig, storeSettingsOf } from '../../server/config/broker-config.ts'
import { noteBrokerName } from '../../server/config/broker-identity.ts'
import { directGrpcOf } from '../../server/grpc/grpc-port.ts'
import { grpcGatewayOf, type LazyGateway } from '../../server/grpc/lazy-gateway.ts'
import { type Gateway, type GatewayKind, type GatewayParts, openPort, type SharedParts } from '../../server/system/gateway.ts'
import { rocketmqGateway } from '../../server/system/rocketmq-gateways.ts'
import { LogCut } from '../../store/copy/log-cut.ts'
import { MessageStore } from '../../store/message-store.ts'
import { allLogDirs } from '../../store/store-settings.ts'
import { GroupNote } from '../master-slave/group-note.ts'
import { MasterReplication } from '../master-slave/master-replication.ts'
import { type BrokerReplication, makeReplication } from '../master-slave/replication.ts'
import type { Rival } from '../master-slave/rival.ts'
import { SlaveReplication } from '../master-slave/slave-replication.ts'
import { StandbyReplication } from '../master-slave/standby-replication.ts'
import { PortReservation } from '../port-reservation.ts'
import { refuseMemberStore } from '../raft/member-store.ts'
import { GroupRequests } from '../registration/group-requests.ts'
import { forgetRefusal } from '../registration/refusal-note.ts'
import { BrokerRoles } from './broker-roles.ts'
import { MasterSearch } from './master-search.ts'
import { NameContest } from './name-contest.ts'
import type { Restart } from './role-parts.ts'

interface Parts extends SharedParts {
  readonly host: Host
  readonly processId: number
  /** Gateways besides RocketMQ's. */
  readonly gatewayKinds: readonly GatewayKind[]
  readonly namesrvAddrs: readonly string[]
  /** Port that the broker had before it was started again. */
  readonly port: number | undefined
  /** Called when this broker must not accept messages any more because of another one. */
  readonly onRival: (rival: Rival) => void
  /** Starts the broker again after the present requests. */
  readonly restart: (how: Restart) => void
}

/** What the gateways need besides their own parts. */
interface GatewayContext {
  readonly replication: BrokerReplication
  readonly cut: LogCut
  readonly note: GroupNote
  readonly former: string | undefined
}

/** What is known about other masters with the name of this broker when it starts again. */
export interface KnownMasters {
  /** Another broker because of which this one must not accept messages. */
  readonly rival: Rival | undefined
  /** The master that this broker replaces. */
  readonly former?: string | undefined
  /** The master that this broker has copied until now. */
  readonly followed?: string | undefined
  /** Whether an operator has made this broker the master. */
  readonly isDecided?: boolean
}

/** A broker from one start to the next stop, with its store, its gateways and its replication. */
export class RunningBroker {
  /** Set when the store is open. */
  broker: Broker | undefined
  endpoint: Endpoint | undefined
  readonly gateways: Gateway[] = []
  /** Opens the store. */
  readonly recovery: StepRunner
  readonly #parts: Parts
  readonly #reservation = new PortReservation()
  #replication: BrokerReplication | undefined
  #grpc: LazyGateway | undefined
  #search: MasterSearch | undefined

  constructor(parts: Parts) {
    this.#parts = parts
    this.recovery = new StepRunner(parts.host.clock)
  }

  /** Why clients should use another broker; undefined if they can use this one. */
  get refusal(): string | undefined {
    const replication = this.#replication
    if (replication instanceof StandbyReplication) return replication.problem
    const staleness = replication instanceof SlaveReplication ? replication.staleness : undefined
    if (staleness === undefined) return this.broker?.refusal
    return `this slave does not copy its master: ${staleness}`
  }

  get isMaster(): boolean {
    return this.#replication instanceof MasterReplication
  }

  /**
   * Opens the store and all ports. If that fails, `close` stops what runs already.
   * @param known undefined if this broker must search for another master
   */
  async start(known?: KnownMasters): Promise<void> {
    const { auth, config, host, processId, turn } = this.#parts
    const { values } = config
    refuseMemberStore(host.disk, values.storePathRootDir)
    const port =
      this.#parts.port ?? (await this.#reservation.take(host.net, values.bindAddress, values.listenPort))
    const advertised = await advertisedOf(host, values, port)
    const note = new GroupNote(host.disk, values.storePathRootDir)
    const storeSettings = storeSettingsOf(values, { memoryBytes: host.memoryBytes, processId })
    const isEmpty = allLogDirs(storeSettings).every((dir) => host.disk.listSync(dir).length === 0)
    const search = known || values.brokerRole === 'SLAVE' ? undefined : this.#searchFor(note)
    const other = (await search?.run({ ownAddress: endpointText(advertised), isEmpty })) ?? known?.rival
    const rival = other && this.#followsSettings(other, note) ? undefined : other
    if (known && !rival) forgetRefusal(host.disk, values.storePathRootDir)
    const isSlave = values.brokerRole === 'SLAVE' || rival !== undefined
    const settings = brokerSettingsOf(values, advertised, isSlave)
    const cut = new LogCut(host.disk, values.storePathRootDir)
    await cut.finish(host, turn, storeSettings, this.recovery)
    const store = new MessageStore(host, turn, storeSettings)
    const broker = new Broker({ settings, host, turn, store, processId })
    const replication = makeReplication(
      { host, config: values, store, broker, processId, note, users: auth.copies },
      { rival, isEmpty, isDecided: known?.isDecided === true, onRival: this.#parts.onRival },
    )
    broker.replication = replication
    await this.recovery.run(broker.openingStore())
    if (values.brokerRole !== 'SLAVE') await refuseIncomplete(broker, cut)
    const ahead = search?.ahead(store.log.end)
    if (ahead) {
      await broker.close()
      return this.start({ rival: ahead })
    }
    broker.begin()
    if (!rival) note.settled()
    this.#noteRole(note, settings, known)
    this.broker = broker
    this.#replication = replication
    noteBrokerName(host, values.storePathRootDir, values.brokerName)
    followConfig(config, broker)
    if (replication instanceof StandbyReplication)
      host.log.error({ master: replication.rival }, replication.problem)
    await search?.takeCommits(broker)
    await this.#search?.stop()
    if (replication instanceof MasterReplication) await replication.start()
    const context = { replication, cut, note, former: known?.former }
    const gateway = await this.#openGateways({ ...this.#parts, broker }, context)
    this.#connect(replication, gateway)
    const slaves = search?.runningSlaves(endpointText(advertised)) ?? []
    this.#parts.kafkaPort?.serveBroker({ broker, rocketmq: gateway }, slaves)
  }

  #noteRole(note: GroupNote, settings: BrokerSettings, known: KnownMasters | undefined): void {
    const isSlave = settings.isSlave === true
    const isNewMaster = note.wasSlave && !isSlave
    note.began(isSlave)
    if (!isNewMaster) return
    const address = endpointText(settings.advertised)
    const { histories, host } = this.#parts
    const before = known?.former ?? known?.followed
    histories.leaders.add({ atMs: host.clock.nowMs(), leader: address, address, before })
  }

  #connect(replication: BrokerReplication, gateway: RocketmqGateway): void {
    const { config, host, namesrvAddrs, restart } = this.#parts
    if (replication instanceof SlaveReplication) replication.start({ gateway, namesrvAddrs })
    if (replication instanceof MasterReplication) replication.connected({ gateway, namesrvAddrs })
    if (replication instanceof StandbyReplication) {
      const { brokerName } = config.values
      const requests = new GroupRequests({ client: gateway, log: host.log, brokerName })
      replication.start(requests, () => restart({ searches: true }))
    }
  }

  /**
   * Stops after all messages are on disk.
   * @param handTo slave that must have them too
   * @returns whether it has
   */
  async close(handTo?: string): Promise<boolean> {
    await this.#reservation.release()
    await this.#search?.stop()
    const replication = this.#replication
    const master = replication instanceof MasterReplication ? replication : undefined
    // a slave sends requests to its master through the gateway
    if (!master) await replication?.stop()
    const kafkaDrained = this.#parts.kafkaPort?.drain()
    await Promise.all([...this.gateways.splice(0), this.#grpc].map((gateway) => gateway?.close()))
    await kafkaDrained
    await this.broker?.close()
    // slaves also need the last messages of the broker itself: otherwise, this log would have
    // messages that a slave which takes over does not have
    const isCopied = (await master?.isCopied(handTo)) ?? true
    await master?.stop()
    return isCopied
  }

  #searchFor(note: GroupNote): MasterSearch {
    const { auth, config, direct, host, namesrvAddrs, turn } = this.#parts
    const { signer } = auth
    this.#search = new MasterSearch({ host, turn, config: config.values, signer, direct, namesrvAddrs, note })
    return this.#search
  }

  /**
   * Makes this broker a slave again if it became the master by a command, and another one is the
   * master now. Its settings have always said SLAVE, so nobody needs to decide.
   *
   * A RocketMQ master that has never copied this broker may be the old one, started by mistake. Its
   * tables would replace the newer ones here.
   */
  #followsSettings({ address, has, isPlain }: Rival, note: GroupNote): boolean {
    const { config, host } = this.#parts
    if (config.givenRole.brokerRole !== 'SLAVE' || (isPlain && !note.registered.includes(address)))
      return false
    config.changeRole(config.givenRole)
    const reason =
      has === 'name' ? `${address} is the master now` : `${address} has messages that are missing here`
    host.log.warn({ other: address }, `this broker is a slave again, as in its settings: ${reason}`)
    return true
  }

  /** @returns the gateway that can also send requests to other brokers */
  async #openGateways(
    given: GatewayParts,
    { cut, former, note, replication }: GatewayContext,
  ): Promise<RocketmqGateway> {
    let contest: NameContest | undefined
    const parts: GatewayParts = {
      ...given,
      onNameLost: (holder) => void contest?.lost(holder),
      onNameWanted: (address) => void contest?.wanted(address),
    }
    const { auth, broker, config, mayChangeSettings } = parts
    const { gatewayKinds, host, namesrvAddrs, restart } = this.#parts
    const rocketmq = rocketmqGateway.make(parts)
    const { brokerName } = config.values
    const requests = new GroupRequests({ client: rocketmq, log: host.log, brokerName })
    const standBy = this.#parts.onRival
    const epochs = (): readonly string[] =>
      replication instanceof MasterReplication ? replication.epochs : []
    const regain = (from: string): void => rocketmq.regainName(from)
    contest = new NameContest({ clock: host.clock, note, requests, former, epochs, standBy, regain })
    const ownAddress = endpointText(broker.settings.advertised)
    const { store } = broker
    const roles = new BrokerRoles({
      ...{ host, config, store, cut, replication, ownAddress, namesrvAddrs, restart },
      gateway: rocketmq,
    })
    rocketmq.add(roleHandlers(roles, ({ peer }) => mayChangeSettings(peer)))
    this.#serveGrpc(broker, rocketmq)
    const others = gatewayKinds.map((kind) => [kind, kind.make(parts)] as const)
    await this.#reservation.release()
    for (const [kind, gateway] of [[rocketmqGateway, rocketmq] as const, ...others]) {
      if (auth.authority) gateway.protect(auth.authority)
      this.gateways.push(gateway)
      for (const port of kind.ports(parts)) {
        const endpoint = await openPort(gateway, config.values.bindAddress, port)
        this.endpoint ??= endpoint
      }
    }
    for (const gateway of this.gateways) await gateway.announce?.()
    return rocketmq
  }

  #serveGrpc(broker: Broker, rocketmq: RocketmqGateway): void {
    const { grpcPort } = this.#parts
    const running = grpcPort.advertised
    if (!running) return
    const at = directGrpcOf(broker.settings.direct, grpcPort)
    const direct = at && { addresses: [at], running: at }
    const grpc = grpcGatewayOf({
      ...this.#parts,
      broker,
      rocketmq,
      ports: () => ({ addresses: [running], running, direct }),
    })
    this.#grpc = grpc
    grpcPort.onConnection = (connection) => grpc.accept(connection)
  }
}

/**
 * Refuses to start a slave as the master while it copies the whole log again.
 * @throws MqError badSetting
 */
async function refuseIncomplete(broker: Broker, cut: LogCut): Promise<void> {
  const { end } = broker.store.log
  if (end >= cut.completeAt) {
    if (cut.completeAt > 0) cut.forget()
    return
  }
  await broker.close()
  throw new MqError(
    'badSetting',
    `this store was being rebuilt as that of a slave, and has its log only up to ${end} of ${cut.completeAt}: set brokerRole=SLAVE, so that it copies the rest. ` +
      `To lose the rest, delete ${cut.path}`,
  )
}
