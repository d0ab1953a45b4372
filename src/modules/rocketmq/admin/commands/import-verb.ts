import { wholeMessageOf } from '../../../../admin/cli/error-text.ts'
import { tableSizesOf } from '../../../../admin/cluster/broker-tables.ts'
import type { Cluster } from '../../../../admin/cluster/cluster.ts'
import {
  flag,
  flagOf,
  integer,
  listOption,
  oneOf,
  optionalInteger,
  required,
  splitCommaList,
  text,
} from '../../../../admin/option.ts'
import { rabbitmqOptions, type UrlImport } from '../../../../admin/rabbitmq-links.ts'
import { type Output, type Verb, type VerbContext, verb } from '../../../../admin/verb.ts'
import { MqError } from '../../../../base/errors.ts'
import { ClientError } from '../../../../client/client-error.ts'
import type { NameKind } from '../../../../protocol/model/dialect.ts'
import { ImportReport } from '../import/import-report.ts'
import { ImportRun } from '../import/import-run.ts'

const SOURCE_HINT =
  'The source has its own variables: TERNMQ_SOURCE_ACCESS_KEY and TERNMQ_SOURCE_SECRET_KEY of a super user, and TERNMQ_SOURCE_TLS.'

/** Options for an import from a RocketMQ or TernMQ cluster. */
const clusterOptions = {
  follow: flag('keep copying until Ctrl+C. Pending delays stay at the source'),
  rate: optionalInteger({ min: 1, max: 10_000_000 }, 'maximum number of messages per second'),
  topics: listOption(',', 'names', 'only these topics, joined by commas, with * for any text'),
  groups: listOption(',', 'names', 'only these groups. Default: those that have offsets in the topics'),
  delays: oneOf(
    'auto',
    ['auto', 'take', 'leave'],
    'pending delays. auto takes them if the source has no consumers',
  ),
  append: flag('also import into topics that have other messages at the target'),
  sourceCluster: text('name', 'only the brokers of this cluster of the source'),
  cluster: text('name', 'only to the brokers of this cluster of the target'),
  waitSeconds: integer(120, { min: 0, max: 86_400 }, 'how long to wait for a server that has failed'),
}

const importVerb = verb('', 'import', {
  about: 'copy the setup, users and messages of a running RocketMQ, RabbitMQ or TernMQ cluster',
  options: {
    source: required(
      'host:port',
      'NameServers of the source, joined by ;, the name of a context, or the URL of a RabbitMQ management API',
    ),
    dryRun: flag('only show what would be imported'),
    skipUsers: flag('leave out users and permissions'),
    ...clusterOptions,
    ...rabbitmqOptions,
  },
  positional: ['source'],
  needs: 'The target, which -n or --context names, must be a TernMQ cluster with this command.',
  worksOffline: ({ source }) => isUrl(source),
  async run(context, input) {
    checkOptionsFitSource(input)
    if (isUrl(input.source)) return importFromUrl(context, input)
    const options = {
      ...input,
      topics: storedPatterns(context, 'topic', input.topics),
      groups: storedPatterns(context, 'group', input.groups),
    }
    if (options.follow && (options.dryRun || options.delays === 'take'))
      throw new MqError(
        'invalidParameter',
        `--follow cannot be combined with ${options.dryRun ? '--dry-run' : '--delays take'}.`,
      )
    for (const kind of ['topics', 'groups'] as const) {
      const list = options[kind]
      if (list !== undefined && splitCommaList(list).length === 0)
        throw new MqError('invalidParameter', `--${kind} has no name. Give one, or leave the option out.`)
    }
    const source = await connectAndCheckSource(context, options.source)
    try {
      const report = new ImportReport()
      if (options.follow)
        report.onSkipped = ({ what, name, reason }) => context.warn(`not taken: ${what} ${name}: ${reason}`)
      return await new ImportRun({ context, source, options, report, accepted: new Set() }).run()
    } finally {
      await source.client.close()
    }
  },
})

export const importVerbs: readonly Verb[] = [importVerb]

async function importFromUrl(context: VerbContext, input: UrlImport): Promise<Output> {
  const run = (await context.modules()).find((tools) => tools.importFromUrl)?.importFromUrl
  if (!run) throw new MqError('notSupported', 'This program has no module that imports from RabbitMQ.')
  return run(context, input)
}

function isUrl(source: string): boolean {
  return /^(http|amqp)s?:\/\//i.test(source)
}

function checkOptionsFitSource(input: Readonly<Record<string, unknown>> & { readonly source: string }): void {
  const [foreign, owner] = isUrl(input.source)
    ? [clusterOptions, 'RocketMQ or TernMQ']
    : [rabbitmqOptions, 'RabbitMQ, such as http://rabbit:15672']
  for (const [name, { fallback }] of Object.entries(foreign))
    if (input[name] !== fallback)
      throw new MqError('invalidParameter', `--${flagOf(name)} is only for an import from ${owner}.`)
}

/** Converts the name patterns of `--topics` or `--groups` to stored names, and keeps each `*`. */
function storedPatterns(
  { spelling }: VerbContext,
  kind: NameKind,
  list: string | undefined,
): string | undefined {
  return list?.replace(/[^,]+/g, (pattern) =>
    pattern.trim().replace(/[^*]+/g, (part) => spelling.stored(kind, part)),
  )
}

/**
 * Connects to the source cluster and tests a broker. Replaces the usual error hints, which would name the target's
 * options.
 * @throws MqError refused
 */
async function connectAndCheckSource({ connectSource }: VerbContext, name: string): Promise<Cluster> {
  if (!connectSource) throw new MqError('noPermission', 'Only the command line can import.')
  let source: Cluster | undefined
  try {
    source = await connectSource(name)
    const [first] = await source.brokers()
    if (first) await tableSizesOf(source, first.address)
    return source
  } catch (error) {
    await source?.client.close()
    if (!(error instanceof ClientError) || error.code === 'invalidParameter') throw error
    throw new MqError('refused', `Cannot read the source ${name}: ${wholeMessageOf(error)}\n  ${SOURCE_HINT}`)
  }
}
