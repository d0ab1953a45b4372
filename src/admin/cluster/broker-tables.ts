import { ClientError } from '../../client/client-error.ts'
import {
  ONLY_GROUP,
  ONLY_STATIC,
  RequestCode,
  VISIBLE_ONLY,
  WITH_KAFKA,
} from '../../protocol/frame/request-code.ts'
import { GROUP_PAGES, PAGE_ENTRIES, type TablePages, TOPIC_PAGES } from '../../protocol/frame/table-pages.ts'
import { type DataVersion, encodeDataVersion } from '../../protocol/model/data-version.ts'
import { decodeMappedTopic } from '../../protocol/model/queue-mapping.ts'
import {
  decodeSubscriptionGroupTable,
  type SubscriptionGroupConfig,
  type SubscriptionGroupTable,
} from '../../protocol/model/subscription-group-config.ts'
import {
  decodeTopicConfigTable,
  type TopicConfig,
  type TopicConfigTable,
} from '../../protocol/model/topic-config.ts'
import type { HeaderFields, Servers } from './servers.ts'

/** Attempts to fetch a table in pages while it keeps changing. After that, it is fetched in one request. */
const PAGING_ATTEMPTS_MAX = 3

/** Describes how to fetch and decode a broker table in pages. */
interface Paging<Page> extends TablePages {
  readonly decode: (body: Buffer) => Page & { readonly dataVersion: DataVersion }
  readonly countOf: (page: Page) => number
  /** Extra header fields for each page request. */
  readonly more?: Readonly<Record<string, boolean>>
}

const TOPIC_PAGING: Paging<TopicConfigTable> = {
  ...TOPIC_PAGES,
  decode: decodeTopicConfigTable,
  countOf: ({ topicConfigTable }) => topicConfigTable.size,
}

const GROUPS: Paging<SubscriptionGroupTable> = {
  ...GROUP_PAGES,
  decode: decodeSubscriptionGroupTable,
  countOf: ({ subscriptionGroupTable }) => subscriptionGroupTable.size,
}

/** Whether fetched topic configs include their Kafka settings, if the broker has any. */
interface TopicDetail {
  readonly withKafka?: boolean
}

function fieldsOf({ withKafka }: TopicDetail): Readonly<Record<string, boolean>> {
  return withKafka ? { [WITH_KAFKA]: true } : {}
}

/** The topics of a broker by name, and the names of the static ones. */
export async function topicTableOf(
  servers: Servers,
  address: string,
  detail: TopicDetail = {},
): Promise<{ readonly configs: ReadonlyMap<string, TopicConfig>; readonly statics: ReadonlySet<string> }> {
  const pages = await pagesOf(servers, address, { ...TOPIC_PAGING, more: fieldsOf(detail) })
  return {
    configs: new Map(pages.flatMap((page) => [...page.topicConfigTable])),
    statics: new Set(pages.flatMap((page) => [...page.topicQueueMappingDetailMap.keys()])),
  }
}

/** Fetches the names of a broker's static topics. RocketMQ ignores the filter, and sends its whole topic table. */
export async function staticNamesOf(servers: Servers, address: string): Promise<string[]> {
  const pages = await pagesOf(servers, address, { ...TOPIC_PAGING, more: { [ONLY_STATIC]: true } })
  return pages.flatMap((page) => [...page.topicQueueMappingDetailMap.keys()])
}

/** Topics of a broker by name. */
export async function topicsOf(servers: Servers, address: string): Promise<ReadonlyMap<string, TopicConfig>> {
  return (await topicTableOf(servers, address)).configs
}

/** Names of a broker's topics or groups. A user without cluster permission gets only the ones it may see. */
export async function visibleNamesAt(
  servers: Servers,
  address: string,
  kind: 'topic' | 'group',
): Promise<string[]> {
  const more = { [VISIBLE_ONLY]: true }
  return kind === 'topic'
    ? (await pagesOf(servers, address, { ...TOPIC_PAGING, more })).flatMap((page) => [
        ...page.topicConfigTable.keys(),
      ])
    : (await pagesOf(servers, address, { ...GROUPS, more })).flatMap((page) => [
        ...page.subscriptionGroupTable.keys(),
      ])
}

/** One topic of a broker. Undefined if it does not exist there. */
export async function topicAt(
  servers: Servers,
  address: string,
  topic: string,
  detail: TopicDetail = {},
): Promise<{ readonly config: TopicConfig; readonly isStatic: boolean } | undefined> {
  try {
    const { body } = await servers.broker(address, RequestCode.GET_TOPIC_CONFIG, {
      topic,
      lo: true,
      ...fieldsOf(detail),
    })
    const { config, mapping } = decodeMappedTopic(body)
    return { config, isStatic: mapping !== undefined }
  } catch (error) {
    if (!(error instanceof ClientError) || error.responseCode === undefined) throw error
    if (error.code === 'topicNotExist') return undefined
    // Fall back to the whole table: RocketMQ 4 lacks this request, and a user may be allowed only the table.
    const { configs, statics } = await topicTableOf(servers, address, detail)
    const config = configs.get(topic)
    return config && { config, isStatic: statics.has(topic) }
  }
}

/** Fetches a broker's consumer groups and the topic access that is forbidden to them. */
export async function groupTableOf(
  servers: Servers,
  address: string,
): Promise<Omit<SubscriptionGroupTable, 'dataVersion'>> {
  const pages = await pagesOf(servers, address, GROUPS)
  return {
    subscriptionGroupTable: new Map(pages.flatMap((page) => [...page.subscriptionGroupTable])),
    forbiddenTable: new Map(pages.flatMap((page) => [...page.forbiddenTable])),
  }
}

/** Groups of a broker by name. */
export async function groupsOfBroker(
  servers: Servers,
  address: string,
): Promise<ReadonlyMap<string, SubscriptionGroupConfig>> {
  return (await groupTableOf(servers, address)).subscriptionGroupTable
}

/**
 * One group of a broker. Undefined if it does not exist there.
 * @throws ClientError noPermission if the group may exist hidden from the user, unless `isHiddenAbsent` is set
 */
export async function groupAt(
  servers: Servers,
  address: string,
  group: string,
  { isHiddenAbsent = false }: { readonly isHiddenAbsent?: boolean } = {},
): Promise<SubscriptionGroupConfig | undefined> {
  const read = async (more: HeaderFields): Promise<SubscriptionGroupConfig | undefined> => {
    // RocketMQ ignores the filter and returns all groups. Its single-group request would create the group.
    const { body } = await servers.broker(address, GROUPS.code, { ...more, [ONLY_GROUP]: group })
    return GROUPS.decode(body).subscriptionGroupTable.get(group)
  }
  try {
    return await read({})
  } catch (error) {
    if (!(error instanceof ClientError) || error.code !== 'noPermission') throw error
    const visible = await read({ [VISIBLE_ONLY]: true })
    if (!visible && !isHiddenAbsent) throw error
    return visible
  }
}

/** Fetches how many topics and consumer groups a broker has. */
export async function tableSizesOf(
  servers: Servers,
  address: string,
): Promise<{ readonly topicSize: number; readonly groupSize: number }> {
  const first = { seq: 0, countMax: 1, version: '' }
  return {
    topicSize: (await pageOf(servers, address, TOPIC_PAGING, first)).total,
    groupSize: (await pageOf(servers, address, GROUPS, first)).total,
  }
}

/** Fetches all pages of a broker table, all from the same version of the table. */
async function pagesOf<Page>(servers: Servers, address: string, paging: Paging<Page>): Promise<Page[]> {
  for (let attempt = 0; attempt < PAGING_ATTEMPTS_MAX; attempt++) {
    const pages: Page[] = []
    for (let [seq, version] = [0, '']; ; ) {
      const next = await pageOf(servers, address, paging, { seq, countMax: PAGE_ENTRIES, version })
      if (seq > 0 && (next.version !== version || next.count === 0)) break
      pages.push(next.page)
      seq += next.count
      version = next.version
      if (seq >= next.total || seq === 0) return pages
    }
  }
  return [paging.decode((await servers.broker(address, paging.code, paging.more)).body)]
}

async function pageOf<Page>(
  servers: Servers,
  address: string,
  { code, countOf, decode, more, ...fields }: Paging<Page>,
  { countMax, seq, version }: { readonly seq: number; readonly countMax: number; readonly version: string },
): Promise<{ page: Page; count: number; total: number; version: string }> {
  const request = { ...more, [fields.seq]: seq, [fields.countMax]: countMax, dataVersion: version }
  const { body, extFields } = await servers.broker(address, code, request)
  const page = decode(body)
  const count = countOf(page)
  const total = Number(extFields[fields.total] ?? count)
  return { page, count, total, version: encodeDataVersion(page.dataVersion).toString() }
}
