import { messageOf } from '../../base/errors.ts'
import { ClientError } from '../../client/client-error.ts'
import { decodeTopicStats } from '../../protocol/body/topic-stats.ts'
import { DELETED_COUNT, RequestCode } from '../../protocol/frame/request-code.ts'
import { dlqTopicOf } from '../../protocol/model/names.ts'
import {
  type BrokerAddress,
  type BrokerChoice,
  type Cluster,
  slavesWithoutMaster,
} from '../cluster/cluster.ts'
import { expectOption, missingBrokers } from '../cluster/expected-brokers.ts'
import { partsOfProblem } from '../cluster/problem-text.ts'
import { hasLeader } from '../cluster/raft-leader.ts'
import { unregisteredMembers } from '../cluster/refused-brokers.ts'
import { DISK_PERCENT, diskPercentOf, runtimeInfo } from '../cluster/runtime-info.ts'
import { assertGroupExists } from '../groups/group-progress.ts'
import { integer, required } from '../option.ts'
import { countText } from '../output/rows.ts'
import { type GroupSummary, groupSummaries } from '../reports/group-summaries.ts'
import type { Problem } from '../reports/problem.ts'
import { ReportingCluster } from '../reports/reporting-cluster.ts'
import { catalogueProblems } from '../reports/topologies.ts'
import { raftFindings } from '../topology/replication/raft-findings.ts'
import {
  missingCopiesText,
  type ReplicationGroup,
  replicationGroups,
} from '../topology/replication/replication-groups.ts'
import { type CheckState, checkStates, type Output, type Row, type Verb, verb } from '../verb.ts'
import { brokerOptions } from './selection.ts'

const AMOUNT_RANGE = { min: 0, max: Number.MAX_SAFE_INTEGER }
const PERCENT_RANGE = { min: 0, max: 100 }

/** The values at which a monitoring check becomes WARNING and CRITICAL. */
interface Thresholds {
  readonly warn: number
  readonly critical: number
}

const lagVerb = verb('check', 'lag', {
  about: 'check the lag of a group, and that it has clients',
  options: {
    group: required('group', 'name of the group'),
    warn: integer(1000, AMOUNT_RANGE, 'lag for WARNING, in messages'),
    critical: integer(10_000, AMOUNT_RANGE, 'lag for CRITICAL, in messages'),
    ...brokerOptions,
  },
  positional: ['group'],
  async run({ clock, cluster, notify }, input) {
    // Fail on any warning: with a broker missing, the lag could look harmless.
    const warn = (text: string): never => {
      throw new ClientError('connectionLost', text)
    }
    const [summary] = await groupSummaries(
      new ReportingCluster({ clock, cluster, notify, warn }),
      input,
      'lags',
    )
    const { lag: unread = 0, members = [], outPerSecond: tps = 0, retryLag = 0 } = summary as GroupSummary
    const [behind, clients] = [unread + retryLag, new Set(members.map(({ client }) => client)).size]
    const state = behind > 0 && clients === 0 ? 'CRITICAL' : stateOf(behind, input)
    return check(
      state,
      `${input.group} is ${countText(behind, 'message')} behind and has ${countText(clients, 'client')}`,
      {
        lag: behind,
        clients,
        tps,
      },
    )
  },
})

const dlqVerb = verb('check', 'dlq', {
  about: 'check the number of dead letters of a group',
  options: {
    group: required('group', 'name of the group'),
    warn: integer(1, AMOUNT_RANGE, 'dead letters for WARNING'),
    critical: integer(100, AMOUNT_RANGE, 'dead letters for CRITICAL'),
    ...brokerOptions,
  },
  positional: ['group'],
  async run({ cluster }, input) {
    const letters = await messagesIn(cluster, dlqTopicOf(input.group), input)
    if (letters === 0) await assertGroupExists(cluster, input.group, input)
    return check(stateOf(letters, input), `${input.group} has ${countText(letters, 'dead letter')}`, {
      letters,
    })
  },
})

const brokersVerb = verb('check', 'brokers', {
  about:
    'check that all brokers respond, accept messages, copy their masters or leaders, and have free disk space',
  options: {
    warn: integer(DISK_PERCENT.warn, PERCENT_RANGE, 'disk usage for WARNING, in %'),
    critical: integer(DISK_PERCENT.critical, PERCENT_RANGE, 'disk usage for CRITICAL, in %'),
    expect: expectOption('CRITICAL'),
    ...brokerOptions,
  },
  async run(context, input) {
    const { clock, cluster } = context
    const chosen = await registeredBrokers(cluster, input)
    if (typeof chosen === 'string') return check('CRITICAL', chosen, {})
    const missing = missingBrokers(chosen, input.expect ?? '')
    const problems = await catalogueProblems(new ReportingCluster(context), input)
    const ofCatalogue = problems.map(({ finding }) => finding.slice(0, -1))
    const texts: string[] = []
    let state = problems.map(stateOfProblem).reduce(worseState, 'OK')
    const figures: Record<string, number> = {}
    const running: BrokerAddress[] = []
    for (const broker of chosen) {
      const { brokerId, brokerName } = broker
      const name = brokerId === 0 ? brokerName : `${brokerName} (id ${brokerId})`
      try {
        const info = await runtimeInfo(cluster, broker.address)
        running.push(broker)
        const percent = diskPercentOf(info) ?? 0
        figures[`${brokerName}-${brokerId}`] = percent
        const refusal = info.get('messagesRefused')
        state = worseState(state, refusal === undefined ? stateOf(percent, input) : 'CRITICAL')
        texts.push(
          `${name} uses ${percent} % of its disk${refusal === undefined ? '' : ` and refuses messages: ${refusal}`}`,
        )
      } catch (error) {
        state = 'CRITICAL'
        texts.push(`${name} does not respond: ${messageOf(error)}`)
      }
    }
    const others = await unregisteredMembers(cluster, running)
    const groups = await replicationGroups(cluster, clock, [...running, ...others])
    const findings = groups.flatMap(({ raft }) => (raft ? raftFindings(raft) : []))
    const copies = [
      ...findings.flatMap(({ finding, todo, what }) => (todo === undefined ? [] : [`${what}: ${finding}`])),
      ...replicationProblems(groups),
    ]
    const leaderless = groups.filter(({ raft }) => raft && !hasLeader(raft)).map((each) => each.brokerName)
    const masterless = slavesWithoutMaster(chosen)
      .filter(({ brokerName }) => !leaderless.includes(brokerName))
      .map(({ brokerName }) => `${brokerName} accepts no messages, because it has no running master`)
    if (copies.length > 0) state = worseState(state, 'WARNING')
    if (leaderless.length + masterless.length + missing.length > 0) state = 'CRITICAL'
    // Put the problems first, because a monitoring display may show only the beginning.
    return check(state, [...missing, ...ofCatalogue, ...copies, ...masterless, ...texts].join(', '), figures)
  },
})

/** Returns the selected registered brokers, or an error text if there are none. */
async function registeredBrokers(cluster: Cluster, where: BrokerChoice): Promise<BrokerAddress[] | string> {
  try {
    return await cluster.selectedBrokers(where)
  } catch (error) {
    if (error instanceof ClientError && error.code === 'notFound') return error.message
    throw error
  }
}

/** Lists the replication problems of slaves. */
function replicationProblems(groups: readonly ReplicationGroup[]): string[] {
  return groups.flatMap((group) => {
    const { brokerName, members } = group
    const hasMaster = members.some(({ role }) => role !== 'SLAVE')
    // Skip slaves without a master, which are reported already.
    const failing = members.filter(({ problem }) => hasMaster && problem !== '')
    const missing = missingCopiesText(group)
    return [
      ...failing.map(
        ({ address, brokerId, problem }) =>
          `${brokerId ? `slave ${brokerId} of ` : ''}${brokerName} at ${address}: ${partsOfProblem(problem).reason}`,
      ),
      ...(missing === '' ? [] : [`${brokerName}: ${missing}`]),
    ]
  })
}

export const checkVerbs: readonly Verb[] = [lagVerb, dlqVerb, brokersVerb]

function stateOf(value: number, { warn, critical }: Thresholds): CheckState {
  if (value >= critical) return 'CRITICAL'
  return value >= warn ? 'WARNING' : 'OK'
}

/** Maps a problem to a check state. An unreplicated catalogue is OK, as two machines cannot form a Raft group. */
function stateOfProblem({ kind, severity }: Problem): CheckState {
  if (kind === 'singleKeeper') return 'OK'
  return severity === 'critical' ? 'CRITICAL' : 'WARNING'
}

function worseState(one: CheckState, other: CheckState): CheckState {
  return checkStates.indexOf(one) > checkStates.indexOf(other) ? one : other
}

function check(state: CheckState, text: string, figures: Row): Output {
  return { kind: 'check', state, text, figures }
}

/** Number of messages of a topic on the selected brokers. 0 if it does not exist. */
async function messagesIn(cluster: Cluster, topic: string, where: BrokerChoice): Promise<number> {
  let count = 0
  for (const { address } of await cluster.readableBrokers(where)) {
    if (!(await cluster.topicConfig(address, topic))) continue
    const { body, extFields } = await cluster.broker(address, RequestCode.GET_TOPIC_STATS_INFO, { topic })
    count -= Number(extFields[DELETED_COUNT] ?? 0)
    for (const { minOffset, maxOffset } of decodeTopicStats(body).offsetTable.values())
      count += maxOffset - minOffset
  }
  return count
}
