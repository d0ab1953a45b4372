import { firstFew } from '../../base/written/first-few.ts'
import { terminalLines } from '../../base/written/terminal-text.ts'
import type { BrokerAddress } from '../cluster/cluster.ts'
import { ScopedCluster } from '../cluster/scoped-cluster.ts'
import type { BrokerPlan } from '../cluster-file/broker-plan.ts'
import type { Change, ModuleChange } from '../cluster-file/change.ts'
import { differenceOf, exportedParts, partsWithoutAliases } from '../cluster-file/exported-parts.ts'
import { jsonRowOf, shownRowsOf } from '../cluster-file/file-changes.ts'
import { fetchModuleParts } from '../cluster-file/module-parts.ts'
import { unevenPartitionsWarning } from '../cluster-file/partition-counts.ts'
import { yamlLines } from '../formats/yaml/yaml-text.ts'
import { flag, required, text } from '../option.ts'
import { countText } from '../output/rows.ts'
import { entryChanges, warnOfUnhonouredSettings } from '../topics/topic-settings.ts'
import { userOptions } from '../users/user-servers.ts'
import { done, JsonOnly, type Output, type Row, table, type Verb, type VerbContext, verb } from '../verb.ts'
import { ClusterPlan } from './cluster-plan.ts'
import { describePendingLoss } from './pruned-pending.ts'
import { brokerOptions } from './selection.ts'

const file = required('file', 'YAML file with topics, groups, users, permissions, virtual hosts and devices')

const exportVerb = verb('', 'export', {
  about: 'write topics, groups, users, permissions, virtual hosts and devices as YAML, without secrets',
  options: {
    ...brokerOptions,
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
  async run(context, input) {
    const { isJson, warn, writeFile } = context
    const cluster = new ScopedCluster(context, input)
    const masters = await cluster.masters(input)
    const [{ address, brokerName }, ...others] = masters as [BrokerAddress, ...BrokerAddress[]]
    const own = await exportedParts(cluster, address)
    const ofModules = await fetchModuleParts(context, input)
    const found = await Promise.all(
      others.map((other) => differenceOf({ context, cluster }, other, { own, ofModules })),
    )
    const lines = found.filter((line) => line !== undefined)
    if (lines.length > 0) {
      const risk = `Export each broker with --broker, and apply this file with --broker ${brokerName}: on the others, --prune deletes what it lacks.`
      warn([`Only ${brokerName} is exported, and the brokers differ.`, ...lines, risk].join('\n  '))
    }
    const uneven = await unevenPartitionsWarning(cluster, masters, Object.keys(own.topics ?? {}))
    if (uneven) warn(uneven)
    const parts = { ...own, ...ofModules }
    const yaml = yamlLines({ ...(await partsWithoutAliases(context.spelling, own)), ...ofModules })
    if (input.file === undefined)
      return done(
        yaml,
        Object.fromEntries(Object.entries(parts).map(([name, part]) => [name, new JsonOnly(part)])),
      )
    // A YAML file name overrides --json, because scripts add --json to all commands.
    const isJsonFile = isJson && !/\.ya?ml$/i.test(input.file)
    const content = isJsonFile ? terminalLines(JSON.stringify(parts, undefined, 2)) : yaml.join('\n')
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
    ...brokerOptions,
    withNamesrv: userOptions.withNamesrv,
  },
  positional: ['file'],
  async run(context, input) {
    return previewTable(await ClusterPlan.of(context, input), [], context)
  },
})

const apply = verb('', 'apply', {
  about: 'change topics, groups, users, permissions, virtual hosts and devices to those of a file',
  empty: 'No differences. Nothing was changed.',
  options: {
    file,
    prune: flag('delete everything that is not in the file'),
    setPasswords: flag('give existing users the passwords of the file'),
    dryRun: flag('only show the changes'),
    ...brokerOptions,
    ...userOptions,
  },
  positional: ['file'],
  destroys: (input) => (input.prune && !input.dryRun ? input.file : undefined),
  async question(context, input) {
    const plan = await ClusterPlan.of(context, input)
    const kinds = new Set(plan.moduleChanges.flatMap(({ change, what }) => (change === 'delete' ? what : [])))
    const others = kinds.size > 0 ? [`It also deletes entries of these kinds: ${[...kinds].join(', ')}.`] : []
    const effect = `This deletes all topics, groups, users and permissions that are not in ${input.file}.`
    return [effect, ...others, ...(await describePendingLoss(context.cluster, plan))].join(' ')
  },
  async run(context, input) {
    const plan = await ClusterPlan.of(context, input)
    const { plans } = plan
    const topics = plans.flatMap(({ changes }) => changes.filter(({ what }) => what === 'topic'))
    warnOfUnhonouredSettings(
      context,
      topics.flatMap((change) => entryChanges(context.dialects.all, change)),
    )
    if (input.dryRun) return previewTable(plan, plan.count > 0 ? ['Nothing was changed.'] : [], context)
    const { failure, notes } = await plan.apply()
    const { count } = plan
    if (failure === undefined)
      return changeTable(
        plan,
        count > 0 ? [...notes, `Applied ${countText(count, 'change')}.`] : notes,
        context,
      )
    const made = plans.map(({ broker, appliedChanges: changes }) => ({ broker, changes }))
    const moduleChanges = [...plan.appliedModuleChanges]
    const madeCount = made.flatMap(({ changes }) => changes).length + moduleChanges.length
    if (madeCount < count) notes.push(`Applied only these ${madeCount} of ${countText(count, 'change')}.`)
    return {
      ...changeTable({ plans: made, moduleChanges }, notes, context),
      empty: 'Nothing was changed.',
      failure,
    }
  },
})

export const clusterFileVerbs: readonly Verb[] = [exportVerb, diff, apply]

async function previewTable(
  plan: ClusterPlan,
  notes: readonly string[],
  context: VerbContext,
): Promise<Output> {
  plan.checkCompared()
  return changeTable(plan, [...(await describePendingLoss(context.cluster, plan)), ...notes], context)
}

type ShownPlan = Pick<BrokerPlan, 'broker' | 'changes'> &
  Partial<
    Pick<
      BrokerPlan,
      'keptPasswords' | 'keepsCaller' | 'keptInitialUser' | 'kafkaTopics' | 'isKafkaMember' | 'isUsersOnly'
    >
  >

/** Warns of Kafka topics that would be on several brokers (docs/kafka/clusters.md#broker-groups-outside-the-kafka-cluster). */
function spreadTopicsWarning(plans: readonly ShownPlan[]): string {
  const topics = new Set(
    plans.flatMap(({ isKafkaMember, kafkaTopics = [] }) => (isKafkaMember ? [] : kafkaTopics)),
  )
  if (plans.filter(({ isUsersOnly }) => !isUsersOnly).length < 2 || topics.size === 0) return ''
  return `Kafka clients cannot use topics that are on several brokers: ${firstFew([...topics]).join(', ')}. Apply these with --broker, and delete them on the others.`
}

function changeTable(
  {
    moduleChanges,
    plans,
  }: { readonly plans: readonly ShownPlan[]; readonly moduleChanges: readonly ModuleChange[] },
  notes: readonly string[],
  { user }: VerbContext,
): Output & { kind: 'table' } {
  const all = [
    ...plans.flatMap(({ broker: { brokerName }, changes }) =>
      changes.map((each) => ({ ...each, brokerName })),
    ),
    ...moduleChanges,
  ]
  const rowsBy = (rowsOf: (change: Change) => Row | Row[]): Row[] =>
    all.flatMap((change) => [rowsOf(change)].flat().map((row) => ({ broker: change.brokerName, ...row })))
  const kept = firstFew([...new Set(plans.flatMap(({ keptPasswords }) => keptPasswords ?? []))]).join(', ')
  const passwords =
    kept && `Passwords of existing users cannot be compared: ${kept}. apply --set-passwords sets them.`
  const caller = plans.some(({ keepsCaller }) => keepsCaller)
    ? `User ${user} runs this command, so --prune keeps it and the permissions that it needs.`
    : ''
  const initial = [...new Set(plans.flatMap(({ keptInitialUser }) => keptInitialUser ?? []))].map(
    (name) => `User ${name} is that of the setting initAuthenticationUser, so --prune keeps it.`,
  )
  const note = [passwords, caller, ...initial, spreadTopicsWarning(plans), ...notes].filter(
    (line) => line !== '',
  )
  const columns = ['broker', 'change', 'what', 'name', 'fields']
  return { ...table(rowsBy(shownRowsOf), columns, note), isProse: true, jsonRows: rowsBy(jsonRowOf) }
}
