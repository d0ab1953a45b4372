import { pushAll } from '../../base/lists.ts'
import {
  decodeGroupReports,
  decodeTopicReports,
  type GroupReport,
  type ReportDetail,
  type TopicReport,
} from '../../protocol/body/reports.ts'
import { RequestCode, VISIBLE_ONLY } from '../../protocol/frame/request-code.ts'
import { type BrokerAddress, type Cluster, type Fields, isForbidden } from '../cluster/cluster.ts'
import { mapTogether } from '../cluster/many-requests.ts'
import { groupsOfTopic } from '../groups/topic-groups.ts'
import { rocketmqGroups, unknownGroup } from './rocketmq-groups.ts'
import { rocketmqTopics } from './rocketmq-topics.ts'
import { isLacking, type Scope, type Survey } from './survey.ts'

/** The topics of a TernMQ or RocketMQ broker. */
export async function topicReportsAt(
  survey: Survey,
  broker: BrokerAddress,
  wanted: { readonly topic: string | undefined; readonly withSystem: boolean },
): Promise<TopicReport[]> {
  try {
    const request = { code: RequestCode.TERN_REPORT_TOPICS, fields: { ...wanted, [VISIBLE_ONLY]: true } }
    return await allPages(survey, broker, request, decodeTopicReports)
  } catch (error) {
    if (!isLacking(error)) throw error
    return rocketmqTopics(survey, broker, wanted)
  }
}

/** Empty for a RocketMQ broker, which knows no sizes, and for a user who may not see them. */
export async function topicSizesAt(
  cluster: Cluster,
  broker: Pick<BrokerAddress, 'address'>,
  topic?: string,
): Promise<TopicReport[]> {
  const request = {
    code: RequestCode.TERN_REPORT_TOPICS,
    fields: { topic, withSystem: true, [VISIBLE_ONLY]: true },
  }
  try {
    return await allPages(cluster, broker, request, decodeTopicReports)
  } catch (error) {
    if (!isLacking(error) && !isForbidden(error)) throw error
    return []
  }
}

/** The groups of a TernMQ or RocketMQ broker. With `needsAll`, a user who may see only a part is refused. */
export async function groupReportsAt(
  survey: Survey,
  broker: BrokerAddress,
  { group, needsAll, topic }: Scope & { readonly needsAll?: boolean },
  detail: ReportDetail,
): Promise<GroupReport[]> {
  try {
    // the groups of one topic are all named, also those that the user may not see
    const fields = { group, topic, detail, [VISIBLE_ONLY]: topic === undefined && !needsAll }
    const request = { code: RequestCode.TERN_REPORT_GROUPS, fields }
    return await allPages(survey, broker, request, decodeGroupReports)
  } catch (error) {
    if (!isLacking(error) && !isForbidden(error)) throw error
    if (group === undefined && topic !== undefined) return groupsOneByOne(survey, broker, topic, detail)
    if (!isLacking(error)) throw error
    return rocketmqGroups(survey, broker, { group, topic, detail })
  }
}

/** The right to a topic shows the names of its groups. Their lags need the rights to these groups. */
async function groupsOneByOne(
  survey: Survey,
  broker: BrokerAddress,
  topic: string,
  detail: ReportDetail,
): Promise<GroupReport[]> {
  const reports = await mapTogether(await groupsOfTopic(survey, broker.address, topic), async (group) => {
    try {
      return await groupReportsAt(survey, broker, { group, topic }, detail)
    } catch (error) {
      if (!isForbidden(error)) throw error
      return [unknownGroup(group, topic)]
    }
  })
  return reports.flat().filter(({ topics }) => topics.some((each) => each.topic === topic))
}

async function allPages<Report>(
  cluster: Cluster,
  { address }: Pick<BrokerAddress, 'address'>,
  { code, fields }: { readonly code: number; readonly fields: Fields },
  decode: (body: Buffer) => Report[],
): Promise<Report[]> {
  const reports: Report[] = []
  for (let seq = 0; ; ) {
    const { body, extFields } = await cluster.broker(address, code, { ...fields, seq })
    pushAll(reports, decode(body))
    const next = Number(extFields.nextSeq)
    if (!(next > seq)) return reports
    seq = next
  }
}
