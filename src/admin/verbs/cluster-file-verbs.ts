import { MqError } from '../../base/errors.ts'
import { pushAll } from '../../base/lists.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { terminalLines } from '../../base/written/terminal-text.ts'
import { ClientError } from '../../client/client-error.ts'
import type { BrokerAddress, BrokerChoice } from '../cluster/cluster.ts'
import { BrokerPlan } from '../cluster-file/broker-plan.ts'
import { WantedCluster } from '../cluster-file/cluster-file.ts'
import { differenceOf, exportedParts } from '../cluster-file/exported-parts.ts'
import { type ApplyRules, type Change, jsonRowOf, shownRowsOf } from '../cluster-file/file-changes.ts'
import { flag, required, text } from '../option.ts'
import { counted } from '../output/rows.ts'
import { keepQueueLists } from '../topics/queue-lists.ts'
import { done, JsonOnly, type Output, type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { yamlLines } from '../yaml/yaml-text.ts'
import { choice } from './topic-verbs.ts'

const file = required('file', 'YAML file with topics, groups, users and permissions')

const exporting = verb('', 'export', {
  about: 'write the topics, groups, users and permissions of a broker as YAML, without secrets',
  options: {
    ...choice,
    file: text(
      'file',
      'write to this file instead of standard output; with --json as JSON, unless it is named .yaml',
    ),
  },
  mqadmin: {
    name: 'exportMetadata',
    flags: {
      'b,brokerAddr': 'broker',
      'c,clusterName': 'cluster',
      'f,filePath': 'file',
      't,topic': '',
      'g,subscriptionGroup': '',
      's,specialTopic': '',
    },
  },
  async run({ cluster, isJson, warn, writeFile }, input) {
    const masters = await cluster.masters(input)
    const [{ address, brokerName }, ...others] = masters as [BrokerAddress, ...BrokerAddress[]]
    const parts = await exportedParts(cluster, address)
    const found = await Promise.all(others.map((other) => differenceOf(cluster, other, parts)))
    const lines = found.filter((line) => line !== undefined)
    if (lines.length > 0) {
      const risk = `Export each broker with --broker, and apply this file with --broker ${brokerName}: on the others, --prune deletes what it lacks.`
      warn([`Only ${brokerName} is exported, and the brokers differ.`, ...lines, risk].join('\n  '))
    }
    if (input.file === undefined)
      return done(
        yamlLines(parts),
        Object.fromEntries(Object.entries(parts).map(([name, part]) => [name, new JsonOnly(part)])),
      )
    // scripts add --json to all commands, so the name of the file counts more
    const isJsonFile = isJson && !/\.ya?ml$/i.test(input.file)
    const content = isJsonFile
      ? terminalLines(JSON.stringify(parts, undefined, 2))
      : yamlLines(parts).join('\n')
    writeFile(input.file, `${content}\n`)
    return done(`Exported ${brokerName} to ${input.file}.`, { file: input.file })
  },
})

const diff = verb('', 'diff', {
  about: 'show what applying a file would change',
  empty: 'No differences.',
  options: {
    file,
    prune: flag('also show what --prune would delete'),
    setPasswords: flag('also show which passwords --set-passwords would set'),
    ...choice,
  },
  positional: ['file'],
  async run(context, input) {
    return changeTable(await plansOf(context, input), [], context)
  },
})

const apply = verb('', 'apply', {
  about: 'change the topics, groups, users and permissions of brokers to those of a file',
  empty: 'No differences. Nothing was changed.',
  options: {
    file,
    prune: flag('delete everything that is not in the file'),
    setPasswords: flag('give existing users the passwords of the file'),
    dryRun: flag('only show the changes'),
    ...choice,
  },
  positional: ['file'],
  destroys: (input) => (input.prune && !input.dryRun ? input.file : undefined),
  effect: (input) => `This deletes all topics, groups, users and permissions that are not in ${input.file}.`,
  async run(context, input) {
    const plans = await plansOf(context, input)
    const notes: string[] = []
    const count = plans.reduce((sum, { changes }) => sum + changes.length, 0)
    try {
      for (const plan of input.dryRun ? [] : plans) pushAll(notes, firstFew(await plan.apply()))
    } catch (error) {
      const made = plans.map(({ broker, made: changes }) => ({ broker, changes }))
      const madeCount = made.flatMap(({ changes }) => changes).length
      if (madeCount === 0 || !(error instanceof MqError)) throw error
      notes.push(`Applied only these ${madeCount} of ${counted(count, 'change')}.`)
      return { ...changeTable(made, notes, context), failure: error.message }
    }
    const ordered = input.dryRun ? [] : plans.flatMap(({ orderedTopics }) => orderedTopics)
    pushAll(notes, firstFew(await keepQueueLists(context.cluster, ordered)))
    if (count > 0) notes.push(input.dryRun ? 'Nothing was changed.' : `Applied ${counted(count, 'change')}.`)
    return changeTable(plans, notes, context)
  },
})

export const clusterFileVerbs: readonly Verb[] = [exporting, diff, apply]

/** Reads the file for all brokers first, so that a mistake in it changes none of them. */
async function plansOf(
  { cluster, dialects, readFile, spelling, user }: VerbContext,
  input: { readonly file: string } & ApplyRules & BrokerChoice,
): Promise<BrokerPlan[]> {
  const wanted = new WantedCluster(readFile(input.file), spelling, dialects.all)
  // a failed export leaves such a file
  if (input.prune && wanted.isEmpty)
    throw new ClientError(
      'invalidParameter',
      `${input.file} is empty. To delete everything, write topics: {} in it.`,
    )
  await spelling.load()
  const plans: BrokerPlan[] = []
  for (const broker of await cluster.masters(input))
    plans.push(await BrokerPlan.of({ cluster, broker, file: wanted, rules: input, caller: user }))
  return plans
}

type ShownPlan = Pick<BrokerPlan, 'broker' | 'changes'> &
  Partial<Pick<BrokerPlan, 'keptPasswords' | 'keepsCaller' | 'keptInitialUser' | 'kafkaTopics'>>

/** See docs/kafka/clusters.md#several-broker-names. */
function spreadNote(plans: readonly ShownPlan[]): string {
  const topics = new Set(plans.flatMap(({ kafkaTopics }) => kafkaTopics ?? []))
  if (plans.length < 2 || topics.size === 0) return ''
  return `Kafka clients cannot use topics that are on several brokers: ${firstFew([...topics]).join(', ')}. Apply these with --broker, and delete them on the others.`
}

function changeTable(plans: readonly ShownPlan[], notes: readonly string[], { user }: VerbContext): Output {
  const rowsBy = (rowsOf: (change: Change) => Row | Row[]): Row[] =>
    plans.flatMap(({ broker, changes }) =>
      changes.flatMap(rowsOf).map((row) => ({ broker: broker.brokerName, ...row })),
    )
  const kept = firstFew([...new Set(plans.flatMap(({ keptPasswords }) => keptPasswords ?? []))]).join(', ')
  const passwords =
    kept && `Passwords of existing users cannot be compared: ${kept}. apply --set-passwords sets them.`
  const caller = plans.some(({ keepsCaller }) => keepsCaller)
    ? `User ${user} runs this command, so --prune keeps it and the permissions that it needs.`
    : ''
  const initial = [...new Set(plans.flatMap(({ keptInitialUser }) => keptInitialUser ?? []))].map(
    (name) => `User ${name} is that of the setting initAuthenticationUser, so --prune keeps it.`,
  )
  const note = [passwords, caller, ...initial, spreadNote(plans), ...notes].filter((line) => line !== '')
  const columns = ['broker', 'change', 'what', 'name', 'fields']
  return { ...table(rowsBy(shownRowsOf), columns, note), isProse: true, jsonRows: rowsBy(jsonRowOf) }
}
