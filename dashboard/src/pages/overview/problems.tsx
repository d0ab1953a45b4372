import { Button, Group, Stack, Text } from '@mantine/core'
import { type ReactNode, useState } from 'react'
import type { Input } from '../../api/http.ts'
import { useVerb } from '../../api/queries.ts'
import type { Maybe } from '../../api/rows.ts'
import { Command } from '../../parts/command.tsx'
import { Notice, Pill } from '../../parts/notice.tsx'
import { VerbPanel } from '../../parts/panel.tsx'
import { hrefOf } from '../../shell/route.ts'
import { bytesText, isKnown, numberText, UNKNOWN } from '../../text/format.ts'
import { type Phrase, t } from '../../text/language.ts'

interface Problem {
  readonly severity: string
  readonly kind: string
  readonly group?: Maybe<string>
  readonly topic?: Maybe<string>
  readonly broker?: Maybe<string>
  readonly machine?: string
  readonly operation?: number
  readonly address?: Maybe<string>
  /** Of a group that makes progress in other queues. */
  readonly queue?: Maybe<number>
  readonly vhost?: string
  readonly queueName?: string
  readonly exchange?: string
  readonly session?: string
  readonly client?: Maybe<string>
  readonly user?: Maybe<string>
  readonly count?: Maybe<number>
  readonly finding: string
  readonly command: Maybe<string>
}

/** The sentence for a kind of problem, and the page on which it is fixed. */
interface Advice {
  readonly sentence: Phrase
  readonly button?: Phrase
  readonly page?: string
  readonly tab?: string
  readonly params?: (problem: Problem) => Input
  /** Whether the sentence of the server is shown too, as it has the cause. */
  readonly hasCause?: boolean
}

const toGroup = { button: 'Open the group', page: 'group' } as const
const toMembers = { button: 'Show the members', page: 'group', tab: 'members' } as const
const toQueue = { button: 'Open the queue', page: 'queue' } as const
const toSession = {
  button: 'Open the session',
  page: 'session',
  hasCause: true,
  params: ({ broker, session }: Problem) => ({ name: session, broker: broker ?? undefined }),
} as const
const toBrokers = { button: 'Show the brokers', page: 'brokers' } as const
const toCluster = { button: 'Show the cluster', page: 'cluster', hasCause: true } as const

const adviceByKind: Readonly<Record<string, Advice>> = {
  noMembers: { sentence: 'Group {group} has no members. Unread messages: {count}.', ...toGroup },
  stuck: {
    sentence: 'Group {group} makes no progress. Unread messages: {count}.',
    ...toGroup,
    hasCause: true,
  },
  stuckConsumer: {
    sentence: 'Client {client} of queue {queue} is stuck. Unacknowledged messages: {count}.',
    ...toQueue,
    hasCause: true,
  },
  stuckSession: { sentence: 'Device {client} is stuck. Unacknowledged messages: {count}.', ...toSession },
  takeovers: {
    sentence: 'Connections keep taking over the session {client}. Takeovers: {count}.',
    ...toSession,
  },
  unroutable: {
    sentence: 'Exchange {exchange} has unroutable messages: {count}.',
    button: 'Open the exchange',
    page: 'exchange',
  },
  groupDisabled: {
    sentence: 'Group {group} may not consume. Unread messages: {count}.',
    ...toGroup,
    tab: 'settings',
  },
  slowMember: {
    sentence: 'Member {client} of {group} is slow. Messages that wait for it: {count}.',
    ...toMembers,
  },
  unsubscribed: {
    sentence: 'Group {group} has unread messages in {topic}, but no member subscribes to it: {count}.',
    ...toMembers,
  },
  contradiction: {
    sentence: 'The subscriptions of the members of {group} contradict each other.',
    ...toMembers,
  },
  deadLetters: {
    sentence: 'Group {group} has dead letters: {count}.',
    button: 'Inspect and redrive',
    page: 'group-letters',
  },
  brokerDown: { sentence: 'Broker {broker} ({address}) does not respond.', ...toBrokers, hasCause: true },
  brokenLink: { sentence: 'A network link of {broker} is broken.', ...toBrokers, hasCause: true },
  brokerClosed: { sentence: 'Broker {broker} is closed for producers or consumers.', hasCause: true },
  namesrvDown: { sentence: 'NameServer {address} does not respond.' },
  noMaster: { sentence: 'Broker {broker} has no master.', ...toBrokers, hasCause: true },
  replicaBehind: { sentence: 'A replica of {broker} ({address}) is {bytes} behind.', ...toBrokers },
  disk: { sentence: 'The disk of {broker} is {count} % full.', ...toBrokers },
  refusesMessages: { sentence: 'Broker {broker} refuses messages.', ...toBrokers, hasCause: true },
  damage: {
    sentence: 'A replica of {broker} ({address}) has a damaged store.',
    ...toBrokers,
    hasCause: true,
  },
  damagedObjects: {
    sentence: 'The bucket of {broker} has damaged or missing objects.',
    ...toBrokers,
    hasCause: true,
  },
  tieredStorage: {
    sentence: 'A replica of {broker} ({address}) has a problem with tiered storage.',
    ...toBrokers,
    hasCause: true,
  },
  memory: { sentence: '{broker} ({address}) is short of memory.', ...toBrokers, hasCause: true },
  slowDisk: { sentence: 'A replica of {broker} ({address}) has a slow disk.', ...toBrokers, hasCause: true },
  wrongClock: {
    sentence: 'A replica of {broker} ({address}) has a wrong clock.',
    ...toBrokers,
    hasCause: true,
  },
  certificates: { sentence: '{broker} ({address}) needs new files for TLS.', ...toBrokers, hasCause: true },
  identityProvider: {
    sentence: '{broker} ({address}) has a problem with an identity provider.',
    ...toBrokers,
    hasCause: true,
  },
  missingGrant: { sentence: '{user} lacks a permission for the topic {topic}.', hasCause: true },
  keeperDown: { sentence: 'The keeper {broker} is unavailable.', ...toCluster, tab: 'groups' },
  brokerGroupDown: { sentence: 'Broker group {broker} is missing.', ...toCluster, tab: 'groups' },
  awaitsCatalogue: { sentence: 'Broker {broker} waits for the catalogue.', ...toCluster, tab: 'groups' },
  catalogueBehind: {
    sentence: 'Broker {broker} lacks changes of the catalogue.',
    ...toCluster,
    tab: 'groups',
  },
  singleKeeper: { sentence: 'The keeper {broker} has no replicas.', ...toCluster, tab: 'groups' },
  machineDown: { sentence: 'Machine {machine} is missing.', ...toCluster },
  startFailed: { sentence: 'Machine {machine} cannot start a broker.', ...toCluster },
  operationStuck: { sentence: 'An operation makes no progress.', ...toCluster },
  outsideCatalogue: {
    sentence: 'Broker {broker} does not share the catalogue of its cluster.',
    ...toBrokers,
    hasCause: true,
  },
  disputed: {
    sentence: 'Broker {broker} has its own version of a catalogue entry.',
    ...toBrokers,
    hasCause: true,
  },
  userDiffers: {
    sentence: 'User {user} is not the same on all brokers.',
    button: 'Show the users',
    page: 'users',
    hasCause: true,
  },
  noConsumers: { sentence: 'Queue {queue} has no consumers. Ready messages: {count}.', ...toQueue },
  recoveredMessages: { sentence: 'Queue {queue} has messages of a lost queue: {count}.', ...toQueue },
  lostMessages: { sentence: 'Queues of {broker} have lost messages: {count}.', ...toBrokers },
  blockedPublishers: {
    sentence: 'Broker {broker} blocks publishers: {count}.',
    ...toBrokers,
    hasCause: true,
  },
  droppedMessages: {
    sentence: 'Broker {broker} has dropped MQTT messages: {count}.',
    button: 'Show the sessions',
    page: 'sessions',
    params: ({ broker }) => ({ broker: broker ?? undefined, sort: 'dropped' }),
    hasCause: true,
  },
  parkedTransactions: {
    sentence: 'Transactions are parked at {broker}: {count}.',
    button: 'Show the transactions',
    page: 'pending',
    tab: 'transactions',
  },
}

const STUCK_QUEUE: Advice = {
  sentence: 'Queue {queue} of {topic} stands still in group {group}. Unread messages: {count}.',
  ...toGroup,
  hasCause: true,
}

const NOT_IN_SYNC: Advice = {
  sentence: 'A replica of {broker} ({address}) is not in sync.',
  ...toBrokers,
  hasCause: true,
}

const REFRESH_MS = 10_000

/** At first, so that many problems of one kind do not hide the others. */
const OF_A_KIND_MAX = 2
const CRITICAL_OF_A_KIND_MAX = 5

/** What `ternmq cluster problems` finds, each with its command and the button to its page. */
export function Problems(): ReactNode {
  const query = useVerb<Problem>('cluster problems', {}, { refreshMs: REFRESH_MS })
  const [showsAll, setShowsAll] = useState(false)
  return (
    <VerbPanel title={t('Problems')} query={query}>
      {(rows, { warnings }) => (
        <>
          {rows.length === 0 && warnings.length === 0 && !query.isError && (
            <Notice tone="good">{t('No problems were found.')}</Notice>
          )}
          <Stack component="ul" m={0} p={0} gap="xs">
            {(showsAll ? rows : firstOfEachKind(rows)).map((problem) => (
              <ProblemItem
                key={[
                  problem.kind,
                  problem.group,
                  problem.topic,
                  problem.vhost,
                  problem.queueName,
                  problem.exchange,
                  problem.client,
                  problem.user,
                  problem.broker,
                  problem.address,
                  problem.machine,
                  problem.operation,
                ].join()}
                problem={problem}
              />
            ))}
          </Stack>
          {!showsAll && rows.length > firstOfEachKind(rows).length && (
            <Button variant="default" onClick={() => setShowsAll(true)}>
              {t('Show all {count}', { count: numberText(rows.length) })}
            </Button>
          )}
        </>
      )}
    </VerbPanel>
  )
}

function firstOfEachKind(problems: readonly Problem[]): Problem[] {
  return problems.filter(
    ({ kind, severity }, index) =>
      problems.slice(0, index).filter((each) => each.kind === kind).length <
      (severity === 'critical' ? CRITICAL_OF_A_KIND_MAX : OF_A_KIND_MAX),
  )
}

function adviceFor({ count, kind, queue, severity }: Problem): Advice | undefined {
  if (kind === 'stuck' && isKnown(queue) && severity !== 'critical') return STUCK_QUEUE
  return kind === 'replicaBehind' && !count ? NOT_IN_SYNC : adviceByKind[kind]
}

function namesOf(problem: Problem): Record<string, string> {
  const { address, broker, client, group } = problem
  return {
    topic: problem.topic ?? UNKNOWN,
    queue: problem.queueName ?? numberText(problem.queue),
    exchange: problem.exchange ?? UNKNOWN,
    group: group ?? UNKNOWN,
    broker: broker ?? UNKNOWN,
    address: address ?? UNKNOWN,
    machine: problem.machine ?? UNKNOWN,
    client: client ?? UNKNOWN,
    user: problem.user ?? UNKNOWN,
  }
}

function ProblemItem({ problem }: { readonly problem: Problem }): ReactNode {
  const { command, count, finding, group, severity } = problem
  const advice = adviceFor(problem)
  return (
    <Stack component="li" className="problem" gap={4}>
      <Text size="sm">
        <Pill tone={severity === 'critical' ? 'bad' : 'warning'}>
          {severity === 'critical' ? t('Critical') : t('Warning')}
        </Pill>{' '}
        {advice
          ? t(advice.sentence, { ...namesOf(problem), count: numberText(count), bytes: bytesText(count) })
          : finding}
      </Text>
      {advice?.hasCause && <Text size="xs">{finding}</Text>}
      <Group justify="space-between" gap={4} wrap="nowrap">
        {command && <Command text={command} />}
        {advice?.button && advice.page && (
          <Button
            component="a"
            variant="default"
            size="compact-sm"
            ml="auto"
            flex="none"
            href={hrefOf(advice.page, {
              name: group ?? problem.queueName ?? problem.exchange,
              vhost: problem.vhost,
              tab: advice.tab,
              ...advice.params?.(problem),
            })}
          >
            {t(advice.button)}
          </Button>
        )}
      </Group>
    </Stack>
  )
}
