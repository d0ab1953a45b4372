import { messageOf } from '../../base/errors.ts'
import { ClientError } from '../../client/client-error.ts'
import { SAME_NAME_INFO } from '../../protocol/body/cluster-info.ts'
import { DOCTOR_TOPIC } from '../../protocol/model/change-scope.ts'
import { type BrokerAddress, isForbidden, isMaster } from '../cluster/cluster.ts'
import { expectOption, missingBrokers } from '../cluster/expected-brokers.ts'
import { extendedInfo } from '../cluster/runtime-info.ts'
import {
  adviceForUnreachable,
  checkAddress,
  reportNoBroker,
  SLOW_BROKER_ADVICE,
} from '../doctor/address-checks.ts'
import { checkBroker } from '../doctor/broker-checks.ts'
import { checkCatalogue } from '../doctor/catalogue-checks.ts'
import { checkDestinations } from '../doctor/destination-checks.ts'
import { checkGroups } from '../doctor/group-checks.ts'
import { checkIdentity } from '../doctor/identity-checks.ts'
import {
  checkMasters,
  checkNameConflicts,
  checkNamesrvs,
  checkRegistrations,
  reportNameConflict,
} from '../doctor/name-checks.ts'
import {
  type BrokerWithInfo,
  checkPortCoverage,
  checkPorts,
  isRaftMemberStable,
} from '../doctor/port-checks.ts'
import { checkRefusedTopics } from '../doctor/refused-topics.ts'
import { checkReplication } from '../doctor/replication-checks.ts'
import { NO_PERMISSION_REMEDY, type Report, RUN_OUTSIDE_REMEDY } from '../doctor/report.ts'
import { checkRetention } from '../doctor/retention-checks.ts'
import { checkRoundTrips } from '../doctor/round-trip.ts'
import { checkTiers } from '../doctor/tier-checks.ts'
import { checkUsers } from '../doctor/user-checks.ts'
import { flag, text } from '../option.ts'
import { reportOf } from '../topology/replication/replication-report.ts'
import { type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'

const FAILURES_SHOWN_MAX = 30

const USE_OTHER_USER_ADVICE = 'use the key of a user who has Get and List on the cluster'

const doctorVerb = verb('', 'doctor', {
  about: 'check a cluster, and show problems and what to do about them',
  options: {
    readOnly: flag(`change nothing: send no test message to the topic ${DOCTOR_TOPIC}`),
    expect: expectOption('fail'),
    from: text('file', "check RocketMQ's broker.conf and its store instead: what would TernMQ do with them?"),
  },
  worksOffline: ({ from }) => from !== undefined,
  api: { changes: false, rows: 'Check', without: ['from'], fixed: { readOnly: 'true' } },
  mcp: {
    about:
      'Checks NameServers, brokers, addresses, clocks, disks, replication and backlogs. Failed checks come first, each with what to do. Use it when clients cannot connect or send. It sends no test message.',
    paging: 'skip',
    rank: ({ isOk }) => (isOk ? 0 : 1),
    isFirst: true,
  },
  async run(context, { expect, from, readOnly }) {
    const rows: Row[] = []
    const report: Report = (what, finding, todo = '', result = undefined) => {
      const isSkipped = result === 'skipped' || todo === NO_PERMISSION_REMEDY || todo === RUN_OUTSIDE_REMEDY
      const ok = isSkipped ? 'skipped' : todo === '' ? 'yes' : 'NO'
      rows.push({ ok, isOk: ok !== 'NO', what, finding, todo })
    }
    if (from === undefined) await checkCluster(context, { expect, isReadOnly: readOnly }, report)
    else await context.store.previewStart(from, report, context.notify)
    const wrong = rows.filter(({ isOk }) => !isOk).length
    const failure = wrong > 0 ? `${wrong} of ${rows.length} checks failed. See the todo column.` : undefined
    const left = new Set(rows.filter(({ isOk }) => !isOk).slice(FAILURES_SHOWN_MAX))
    const notes = [
      left.size > 0 && `Not shown: ${left.size} more failed checks. --json has all.`,
      rows.some(({ todo }) => todo === RUN_OUTSIDE_REMEDY) &&
        'Not tested: whether clients reach the addresses that they get. Run ternmq doctor where the clients run.',
    ]
    const note = notes.filter(Boolean).join(' ') || undefined
    const shown = rows.filter((row) => !left.has(row))
    return {
      ...table(shown, ['ok', 'what', 'finding', 'todo'], note),
      jsonRows: rows,
      isProse: true,
      failure,
    }
  },
})

export const doctorVerbs: readonly Verb[] = [doctorVerb]

async function checkCluster(
  context: VerbContext,
  { expect, isReadOnly }: { readonly expect: string | undefined; readonly isReadOnly: boolean },
  report: Report,
): Promise<void> {
  const { clock, cluster } = context
  await checkNamesrvs(cluster, report)
  const all = await cluster.brokers()
  if (all.length === 0)
    report(
      'brokers',
      'no broker is registered',
      'start a broker with -n, or check its log for errors of the registration',
    )
  else await checkCatalogue(context, report)
  if (expect !== undefined) {
    const missing = missingBrokers(all, expect)
    if (missing.length === 0) report('expected brokers', 'all are registered')
    else report('expected brokers', missing.join(', '), 'start the missing brokers, or check their logs')
  }
  await checkMasters(cluster, all, report)
  /** The broker addresses that the report already covers: registered brokers, and others with the same name. */
  const known = new Set(all.map(({ address }) => address))
  const masters: BrokerAddress[] = []
  const informed: BrokerWithInfo[] = []
  for (const broker of all)
    if ((await checkRegisteredBroker(context, broker, { all, known, informed }, report)) && isMaster(broker))
      masters.push(broker)
  checkPortCoverage(context, informed, report)
  checkIdentity(informed, report)
  await checkTiers(cluster, { informed, isReadOnly }, report)
  try {
    await checkReplication(cluster, { all, clock }, report)
    await checkNameConflicts(cluster, known, report)
    if (!isReadOnly) await checkRoundTrips(context, masters, report)
    for (const tools of await context.modules()) await tools.checkCluster?.(context, masters, report)
    await checkGroups(context, masters, report)
    await checkUsers(context, masters, report)
  } catch (error) {
    // A permission error ends the checks but not the command: the report already names the broker that denied access.
    if (!isForbidden(error)) throw error
    report('further checks', `a broker has refused them: ${error.message}`, USE_OTHER_USER_ADVICE)
  }
}

interface CheckedBrokers {
  readonly all: readonly BrokerAddress[]
  readonly informed: BrokerWithInfo[]
  readonly known: Set<string>
}

/**
 * Checks a registered broker at its advertised address.
 * @returns whether the broker responds
 */
async function checkRegisteredBroker(
  context: VerbContext,
  broker: BrokerAddress,
  { all, informed, known }: CheckedBrokers,
  report: Report,
): Promise<boolean> {
  const { clock, cluster } = context
  const { address, brokerId, brokerName } = broker
  const name = brokerId === 0 ? brokerName : `${brokerName} (id ${brokerId})`
  const beganMs = clock.monoMs()
  let info: ReadonlyMap<string, string> | undefined
  try {
    info = await extendedInfo(cluster, address)
    const tookMs = (clock.monoMs() - beganMs).toFixed(1)
    if (!(await checkAddress(cluster, { address, brokerName: name, info }, report))) return false
    report(`broker ${name}`, `${address} responds in ${tookMs} ms, ${info.get('brokerVersionDesc')}`)
    const out = info.get(SAME_NAME_INFO)
    if (out !== undefined) {
      known.add(out)
      await reportNameConflict(cluster, brokerName, { holder: address, out, brokerId }, report)
    }
    checkRegistrations(name, info, report)
    const raft = (await reportOf(cluster, clock, broker)).status?.raft
    const isMember = raft !== undefined
    checkBroker({ ...broker, brokerName: name }, { info, clock, isMember }, report)
    informed.push({ ...broker, info })
    const lacksLeader = isMember && !all.some((each) => each.brokerName === brokerName && isMaster(each))
    const isUnsteady = async (): Promise<boolean> =>
      raft !== undefined && !isRaftMemberStable(raft, (await reportOf(cluster, clock, broker)).status?.raft)
    await checkPorts(context, { ...broker, info, lacksLeader, isUnsteady }, name, report)
    await checkRefusedTopics(context, { ...broker, info }, report)
    if (isMaster(broker)) await checkMaster(context, { ...broker, info }, report)
    return true
  } catch (error) {
    if (isForbidden(error)) {
      const todo = `${USE_OTHER_USER_ADVICE}. If the broker should accept this command, another one may answer there: check its advertisedAddress`
      report(`broker ${name}`, `${address} responds, but does not show its state: ${error.message}`, todo)
      return true
    }
    if (info === undefined && error instanceof ClientError && error.code === 'notSupported')
      reportNoBroker(cluster, { address, brokerName: name }, report)
    else
      report(
        `broker ${name}`,
        `${address} does not respond: ${messageOf(error)}`,
        info ? SLOW_BROKER_ADVICE : adviceForUnreachable(cluster, address, error),
      )
    return false
  }
}

async function checkMaster(context: VerbContext, broker: BrokerWithInfo, report: Report): Promise<void> {
  const { cluster, modules } = context
  await checkRetention(cluster, broker, report)
  for (const tools of await modules()) await tools.checkMaster?.(cluster, broker, report)
  await checkDestinations(context, broker, report)
}
