import { messageOf } from '../../base/errors.ts'
import type { Clock } from '../../base/host.ts'
import { ClientError } from '../../client/client-error.ts'
import { type ClusterInfo, decodeClusterInfo, SAME_NAME_INFO } from '../../protocol/body/cluster-info.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { adviceForMaster, mostComplete } from '../cluster/master-advice.ts'
import { partsOfProblem } from '../cluster/problem-text.ts'
import { hasLeader } from '../cluster/raft-leader.ts'
import { refusedBrokers, statusAt, statusOfRefused } from '../cluster/refused-brokers.ts'
import { reportOf } from '../cluster/replication-report.ts'
import { runtimeInfo } from '../cluster/runtime-info.ts'
import { localText } from '../output/rows.ts'
import { type Row, table, type Verb, verb } from '../verb.ts'
import { checkReplication, type Report } from './doctor-replication.ts'

/** Smaller differences between clocks have no effect. Brokers report their time in seconds. */
const CLOCK_MS_MAX = 5000

/** Share of the request queue above which a broker is reported as overloaded. */
const QUEUE_SHARE_MAX = 0.8

/** `ternmq store rebuild` refuses the store of a member of a Raft group. */
const COPY_AGAIN = 'stop this member, empty its store folder, and start it: it copies its group again'

type Info = ReadonlyMap<string, string>

interface BrokerState {
  readonly info: Info
  readonly clock: Clock
  /** Whether it is a member of a Raft group. */
  readonly isMember: boolean
}

const doctor = verb('', 'doctor', {
  about: 'check a cluster, and show problems and what to do about them',
  options: {},
  async run({ cluster, clock }) {
    const rows: Row[] = []
    const report: Report = (what, finding, todo = '') => {
      rows.push({ ok: todo === '' ? 'yes' : 'NO', what, finding, todo })
    }
    await checkNamesrvs(cluster, report)
    const all = await cluster.brokers()
    if (all.length === 0)
      report(
        'brokers',
        'no broker is registered',
        'start a broker with -n, or check its log for errors of the registration',
      )
    await checkMasters(cluster, all, report)
    /**
     * Addresses of brokers that have been reported: registered ones, and others with the same name.
     */
    const known = new Set(all.map(({ address }) => address))
    for (const broker of all) {
      const name = broker.brokerId === 0 ? broker.brokerName : `${broker.brokerName} (id ${broker.brokerId})`
      const beganMs = clock.monoMs()
      try {
        const info = await runtimeInfo(cluster, broker.address)
        const tookMs = (clock.monoMs() - beganMs).toFixed(1)
        report(
          `broker ${name}`,
          `${broker.address} responds in ${tookMs} ms, ${info.get('brokerVersionDesc')}`,
        )
        const out = info.get(SAME_NAME_INFO)
        if (out !== undefined) {
          known.add(out)
          const { address: holder, brokerId, brokerName } = broker
          await reportSameName(cluster, brokerName, { holder, out, brokerId }, report)
        }
        const isMember = (await reportOf(cluster, clock, broker)).status?.raft !== undefined
        checkBroker({ ...broker, brokerName: name }, { info, clock, isMember }, report)
      } catch (error) {
        const todo =
          'check that the broker is running, and that its brokerIP1 is an address that clients can reach'
        report(`broker ${name}`, `${broker.address} does not respond: ${messageOf(error)}`, todo)
      }
    }
    await checkReplication(cluster, { all, clock }, report)
    await checkNames(cluster, known, report)
    const wrong = rows.filter(({ ok }) => ok === 'NO').length
    const failure = wrong > 0 ? `${wrong} of ${rows.length} checks failed. See the todo column.` : undefined
    return { ...table(rows), isProse: true, failure }
  },
})

export const doctorVerbs: readonly Verb[] = [doctor]

/** Checks that each broker has a master, as producers only send to masters. */
async function checkMasters(cluster: Cluster, all: readonly BrokerAddress[], report: Report): Promise<void> {
  for (const brokerName of new Set(all.map((broker) => broker.brokerName))) {
    const addresses = all.filter((broker) => broker.brokerName === brokerName)
    if (addresses.some(({ brokerId }) => brokerId === 0)) continue
    const best = await mostComplete(cluster, addresses)
    const raft = (await statusAt(cluster, best.address))?.raft
    // a Raft group without a leader is reported with its members
    if (raft && !hasLeader(raft)) continue
    const found = addresses.map(({ address, brokerId }) => `${address} with id ${brokerId}`).join(', ')
    report(
      `master of ${brokerName}`,
      `no master, only ${found}. Clients cannot send to this broker`,
      await adviceForMaster(cluster, best),
    )
  }
}

/** Checks that all NameServers have the same brokers, as clients may use any of them. */
async function checkNamesrvs(cluster: Cluster, report: Report): Promise<void> {
  const known = new Map<string, string>()
  for (const address of cluster.client.admin.namesrvAddresses) {
    try {
      const { body } = await cluster.broker(address, RequestCode.GET_BROKER_CLUSTER_INFO)
      known.set(address, brokersIn(decodeClusterInfo(body)))
      report(`NameServer ${address}`, 'responds')
    } catch (error) {
      report(
        `NameServer ${address}`,
        messageOf(error),
        'check that it is running and listens on this address',
      )
    }
  }
  if (new Set(known.values()).size <= 1) return
  const finding = [...known].map(([address, brokers]) => `${address}: ${brokers || 'none'}`).join('; ')
  const todo = 'set namesrvAddr of every broker to all NameServers, joined by ";"'
  report('NameServers', `have different brokers (${finding})`, todo)
}

function brokersIn({ brokerAddrTable }: ClusterInfo): string {
  const addresses = [...brokerAddrTable].flatMap(([name, { brokerAddrs }]) =>
    [...brokerAddrs].map(([id, address]) => `${name}/${id} ${address}`),
  )
  return addresses.sort().join(', ')
}

/** @param at the broker that has the name, and the one that is not registered because of it */
async function reportSameName(
  cluster: Cluster,
  brokerName: string,
  at: { readonly holder: string; readonly out: string; readonly brokerId?: number },
  report: Report,
): Promise<void> {
  const refused = (await statusOfRefused(cluster, at.out))?.self
  if (refused?.brokerId === 0) {
    const { advice, reason } = partsOfProblem(refused.problem)
    report(`name of ${brokerName}`, `${at.out} waits: ${reason}`, advice ?? 'check its log')
    return
  }
  const brokerId = refused?.brokerId ?? at.brokerId
  if (brokerId) {
    report(
      `id ${brokerId} of ${brokerName}`,
      `is used by the slave at ${at.holder} and by the one at ${at.out}. The second one is not registered. It may copy nothing, and clients do not find it`,
      `set another brokerId for the broker at ${at.out}, and restart it`,
    )
    return
  }
  report(
    `name of ${brokerName}`,
    `is used by the broker at ${at.holder} and by the one at ${at.out}. Clients cannot find the second one and its messages`,
    `if the broker at ${at.out} was the master before, or should copy the other one, set brokerRole=SLAVE and a brokerId from 1 there. If not, give it its own brokerName. Then restart it`,
  )
}

/**
 * Reports brokers that could not register because another broker has the same name. They write an
 * entry to the NameServers, as the other broker may not have noticed them.
 */
async function checkNames(cluster: Cluster, known: Set<string>, report: Report): Promise<void> {
  for (const namesrv of cluster.client.admin.namesrvAddresses) {
    for (const [address, brokerName] of await refusedBrokers(cluster, namesrv)) {
      if (known.has(address)) continue
      known.add(address)
      const holder = await holderOfName(cluster, address)
      if (holder !== undefined) await reportSameName(cluster, brokerName, { holder, out: address }, report)
    }
  }
}

/**
 * Address of the broker that has the name. Undefined if the broker at `address` is gone: after a
 * crash its entry stays.
 */
async function holderOfName(cluster: Cluster, address: string): Promise<string | undefined> {
  try {
    return (await runtimeInfo(cluster, address)).get(SAME_NAME_INFO)
  } catch (error) {
    if (error instanceof ClientError) return undefined
    throw error
  }
}

function checkBroker(
  { brokerName, brokerId, address }: BrokerAddress,
  state: BrokerState,
  report: Report,
): void {
  const { clock, info } = state
  const nowMs = clock.nowMs()
  const host = address.slice(0, address.lastIndexOf(':'))
  if (/^(127\.|localhost$|\[?::1)/.test(host))
    report(
      `address of ${brokerName}`,
      `${host} can only be reached from this machine, which is enough if all clients run on it`,
    )
  checkClock(brokerName, { brokerMs: brokerNowMs(info), nowMs }, report)
  const aheadMs = Number(info.get('storeTimeAheadMs') ?? 0)
  if (aheadMs > 0)
    report(
      `times of ${brokerName}`,
      `a message stored now gets the time ${localText(clock.localTime(nowMs + aheadMs))}, which is ${Math.round(aheadMs / 1000)} s ahead: ` +
        'its clock was wrong earlier, and times of stored messages never decrease. Delays and retention are correct',
      'set its clock if it is still wrong. Otherwise add this difference to times in searches and offset resets. ' +
        'Only a new store has correct times again',
    )
  checkDisks(brokerName, info, report)
  const [size, capacity] = ['Size', 'Capacity'].map((part) => Number(info.get(`sendThreadPoolQueue${part}`)))
  if (size !== undefined && capacity !== undefined && size > capacity * QUEUE_SHARE_MAX)
    report(
      `load of ${brokerName}`,
      `${size} of at most ${capacity} sends are waiting`,
      'reduce the load, or add brokers',
    )
  checkStore(brokerName, state, report)
  // slaves are never active
  if (brokerId === 0 && info.get('brokerActive') === 'false')
    report(`state of ${brokerName}`, 'not active', 'check its log')
}

/** Checks the store. Brokers report these values only if there is a problem. */
function checkStore(brokerName: string, { clock, info, isMember }: BrokerState, report: Report): void {
  const refusal = info.get('messagesRefused')
  if (refusal !== undefined)
    report(
      `sends to ${brokerName}`,
      `refused: ${refusal}`,
      'check that disk. The broker accepts messages again when the disk works',
    )
  const failure = info.get('checkpointFailure')
  if (failure !== undefined) {
    const since = clock.localTime(clock.nowMs() - Number(info.get('checkpointFailingMs')))
    report(
      `checkpoints of ${brokerName}`,
      `have failed since ${localText(since)}: ${failure}`,
      'check the disk of that file. No message is lost, but a start after a crash takes longer and longer',
    )
  }
  const unreadable = info.get('unreadableQueues')
  if (unreadable !== undefined)
    report(
      `queues of ${brokerName}`,
      `messages of ${unreadable} queues cannot be read. Newest error: ${info.get('unreadableQueueNewest')}`,
      'the messages are still in the log. Stop the broker, check the file system with fsck and the permissions of that folder, and start it again. ' +
        `If both are correct, ${isMember ? COPY_AGAIN : 'run ternmq store rebuild before the start'}`,
    )
  const damaged = info.get('damagedRecords')
  if (damaged !== undefined)
    report(
      `messages of ${brokerName}`,
      `${damaged} are damaged on the disk. Newest: ${info.get('damagedRecordNewest')}`,
      'consumers get all other messages, and the log of the broker lists the damaged ones. Check the disk. ' +
        (isMember ? `Then ${COPY_AGAIN}` : 'To remove them, stop the broker and run ternmq store rebuild'),
    )
  const cut = info.get('cutRecords')
  if (cut !== undefined)
    report(
      `log of ${brokerName}`,
      `the last start has removed ${cut} complete messages that were stored after damage by a power loss`,
      'ternmq store restore lists them, and sends them again with --send. The next start clears this message',
    )
}

/**
 * Checks disk usage. If the log and the rest of the store are on different disks, a full one is
 * enough to refuse messages.
 */
function checkDisks(brokerName: string, info: Info, report: Report): void {
  for (const ratioName of ['commitLogDiskRatio', 'consumeQueueDiskRatio']) {
    const prefix = `${ratioName}_`
    const dirs = [...info.keys()].filter((name) => name.startsWith(prefix))
    if (ratioName === 'consumeQueueDiskRatio' && dirs.length === 0) continue
    const percentOf = (name: string): number => Math.round(Number(info.get(name) ?? 0) * 100)
    const percent = percentOf(ratioName)
    const each = dirs.map((name) => {
      const dir = name.slice(prefix.length)
      return dirs.length === 1 ? dir : `${dir} ${percentOf(name)} %`
    })
    const isFull = percent >= 90
    report(
      `disk of ${brokerName}`,
      `${percent} % in use${each.length === 0 ? '' : `: ${each.join(', ')}`}`,
      isFull
        ? 'free disk space, or lower fileReservedTime. Above diskSpaceWarningLevelRatio the broker refuses messages'
        : '',
    )
  }
}

function checkClock(
  brokerName: string,
  { brokerMs, nowMs }: { brokerMs: number | undefined; nowMs: number },
  report: Report,
): void {
  if (brokerMs === undefined) return
  const aheadMs = brokerMs - nowMs
  const isWrong = Math.abs(aheadMs) > CLOCK_MS_MAX
  const seconds = Math.round(Math.abs(aheadMs) / 1000)
  report(
    `clock of ${brokerName}`,
    isWrong
      ? `${seconds} s ${aheadMs > 0 ? 'ahead of' : 'behind'} this machine`
      : 'in sync with this machine',
    isWrong ? 'Synchronise both clocks (NTP): delays, retention and resets by time depend on them.' : '',
  )
}

/**
 * Present time of a broker, from its start and its uptime: `[ 0 days, 1 hours, 19 minutes, 6
 * seconds ]`.
 */
function brokerNowMs(info: Info): number | undefined {
  const parts = info.get('runtime')?.match(/\d+/g)?.map(Number)
  const startedMs = Number(info.get('bootTimestamp'))
  if (parts?.length !== 4 || !(startedMs > 0)) return undefined
  const [days = 0, hours = 0, minutes = 0, seconds = 0] = parts
  return startedMs + (((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1000
}
