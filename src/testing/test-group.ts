import { MqError } from '../base/errors.ts'
import type { Host } from '../base/host.ts'
import type { System } from '../server/system/system.ts'
import type { TestEnvironment } from './test-environment.ts'

/** How many sets of random ports the first start tries. */
const PORT_ATTEMPTS_MAX = 50

/** How long to wait for an election, in real time. The next constant is the polling interval. */
const ELECTION_MS_MAX = 20_000
const POLL_INTERVAL_MS = 2

/** Each optional protocol's port setting, and its offset from the broker's main port. */
const PROTOCOL_PORTS = {
  grpc: { setting: 'grpcServerPort', distance: 2 },
  kafka: { setting: 'kafkaListenPort', distance: 3 },
  amqp: { setting: 'amqpListenPort', distance: 4 },
  mqtt: { setting: 'mqttListenPort', distance: 5 },
  openwire: { setting: 'openwireListenPort', distance: 6 },
  stomp: { setting: 'stompListenPort', distance: 7 },
} as const

type Protocol = keyof typeof PROTOCOL_PORTS

type Settings = Readonly<Record<string, string>>

/** A broker with its own disk. It keeps its ports when it is stopped. */
interface Member {
  readonly name: string
  readonly host: Host
  port: number
  system: System | undefined
}

interface TestGroupOptions {
  /** The number of Raft members. Undefined for a single broker. */
  readonly replicas: number | undefined
  readonly serves: Readonly<Record<Protocol, boolean>>
}

/** The brokers behind a `TestBroker`: a single one, or the members of a Raft group. */
export class TestGroup {
  readonly #environment: TestEnvironment
  readonly #members: readonly Member[]
  readonly #isRaft: boolean
  readonly #enabledProtocols: TestGroupOptions['serves']
  readonly #startSystem: (host: Host, settings: Settings) => Promise<System>
  #hasRun = false

  constructor(
    machine: TestEnvironment,
    { replicas, serves }: TestGroupOptions,
    startSystem: (host: Host, settings: Settings) => Promise<System>,
  ) {
    this.#environment = machine
    this.#isRaft = replicas !== undefined
    this.#enabledProtocols = serves
    this.#startSystem = startSystem
    this.#members = Array.from({ length: replicas ?? 1 }, (_, index) => ({
      name: `n${index}`,
      host: index === 0 ? machine.host : machine.hostWithNewDisk(),
      port: 0,
      system: undefined,
    }))
  }

  /** Names of the members. None for a single broker. */
  get names(): string[] {
    return this.#isRaft ? this.#members.map(({ name }) => name) : []
  }

  /** Name of the leader. Undefined while there is none, and for a single broker. */
  get leader(): string | undefined {
    return this.#isRaft ? this.#leader?.name : undefined
  }

  /** The leader's client port, or the first member's while there is no leader. */
  get port(): number {
    return (this.#leader ?? this.#members[0])?.port ?? 0
  }

  /** Returns every member's port for a protocol. Empty if the protocol is off. */
  portsOf(protocol: Protocol): number[] {
    return this.#enabledProtocols[protocol]
      ? this.#members.map(({ port }) => port + PROTOCOL_PORTS[protocol].distance)
      : []
  }

  /**
   * The leader, or the single broker.
   * @throws Error while it is stopped or there is no leader
   */
  get broker(): NonNullable<System['broker']> {
    const broker = this.#leader?.system?.broker
    if (broker) return broker
    if (this.#runningMembers.length === 0) throw new Error('the test broker is stopped: call start first')
    throw new Error('the test broker has no leader: a majority of its members must run')
  }

  /** Starts the stopped members, and waits for the leader. */
  async start(): Promise<void> {
    for (let attempt = 1; !this.#hasRun; attempt++) {
      try {
        this.#choosePorts()
        await this.#startAll()
        this.#hasRun = true
      } catch (error) {
        await this.stop()
        const isTaken = error instanceof MqError && error.kind === 'portTaken'
        if (!isTaken || attempt === PORT_ATTEMPTS_MAX) throw error
      }
    }
    await this.#startAll()
    await this.untilLeader()
  }

  /** Stops all members, or one of them. If a majority is left, waits for its leader. */
  async stop(name?: string): Promise<void> {
    const leader = this.#leader
    const chosen = this.#members.filter((member) => name === undefined || member.name === name)
    // The leader stops last, or it would wait for a successor among members that are stopping too.
    for (const member of chosen.sort((one, other) => Number(one === leader) - Number(other === leader))) {
      const { system } = member
      member.system = undefined
      await system?.close()
    }
    await this.untilLeader()
  }

  /**
   * Waits until the running members have a leader that clients can find. Returns at once without a majority.
   * @throws Error on timeout
   */
  async untilLeader(): Promise<void> {
    const deadlineMs = this.#environment.realMs + ELECTION_MS_MAX
    while (this.#isRaft && this.#runningMembers.length > this.#members.length / 2) {
      if (this.#allFollowLeader) return this.#environment.settled()
      if (this.#environment.realMs > deadlineMs) {
        const reasons = this.#runningMembers.map(
          ({ name, system }) => `${name}: ${system?.refusal ?? 'no problem'}`,
        )
        throw new Error(`the test broker has no leader after ${ELECTION_MS_MAX} ms (${reasons.join('; ')})`)
      }
      await this.#environment.pause(POLL_INTERVAL_MS)
    }
  }

  /** Whether all running members are voters and follow the leader, so that a test can safely stop any of them. */
  get #allFollowLeader(): boolean {
    const leader = this.#leader
    const members = leader?.system?.broker?.replication?.status().raft?.members ?? []
    return this.#runningMembers.every(({ name, system }) => {
      const role = members.find((member) => member.name === name)?.role
      const known = system?.broker?.replication?.status().raft?.leader
      return (
        (role === 'LEADER' || role === 'FOLLOWER') && known === leader?.name && !system?.registrationProblem
      )
    })
  }

  get #runningMembers(): Member[] {
    return this.#members.filter(({ system }) => system !== undefined)
  }

  get #leader(): Member | undefined {
    return this.#runningMembers.find(({ system }) => !this.#isRaft || system?.broker?.role.isSlave === false)
  }

  /** Spaces the members' ports ten apart: each also needs a VIP port below, and Raft and protocol ports above. */
  #choosePorts(): void {
    const first = this.#environment.randomPort()
    for (const [index, member] of this.#members.entries()) member.port = first + 10 * index
  }

  async #startAll(): Promise<void> {
    for (const member of this.#members)
      member.system ??= await this.#startSystem(member.host, this.#settingsOf(member))
  }

  #settingsOf({ name, port }: Member): Settings {
    const ports: Record<string, string> = { listenPort: String(port) }
    for (const [protocol, { distance, setting }] of Object.entries(PROTOCOL_PORTS))
      if (this.#enabledProtocols[protocol as Protocol]) ports[setting] = String(port + distance)
    if (!this.#isRaft) return ports
    return {
      ...ports,
      enableDLegerCommitLog: 'true',
      dLegerPeers: this.#members.map((each) => `${each.name}-127.0.0.1:${each.port + 1}`).join(';'),
      dLegerSelfId: name,
      raftLingerMs: '0',
    }
  }
}
