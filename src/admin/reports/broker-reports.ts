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
import { mapConcurrently } from '../cluster/many-requests.ts'
import { groupsOfTopic } from '../groups/topic-groups.ts'
import { isUnsupportedRequest, type ReportingCluster, type ReportScope } from './reporting-cluster.ts'
import { rocketmqGroups, unknownGroup } from './rocketmq-groups.ts'
import { rocketmqTopics } from './rocketmq-topics.ts'

/** The topics of a TernMQ or RocketMQ broker. */
export async function topicReportsAt(
  survey: ReportingCluster,
  broker: BrokerAddress,
  wanted: { readonly topic: string | undefined; readonly withSystem: boolean },
): Promise<TopicReport[]> {
  try {
    const request = { code: RequestCode.TERN_REPORT_TOPICS, fields: { ...wanted, [VISIBLE_ONLY]: true } }
    return await allPages(survey, broker, request, decodeTopicReports)
  } catch (error) {
    if (!isUnsupportedRequest(error)) throw error
    return rocketmqTopics(survey, broker, wanted)
  }
}

/** Fetches a broker's topics with their sizes. Empty for RocketMQ, and for a user who may not see sizes. */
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
    if (!isUnsupportedRequest(error) && !isForbidden(error)) throw error
    return []
  }
}

/** Fetches a broker's consumer groups. With `needsAll`, a user who may see only some of them is refused. */
export async function groupReportsAt(
  survey: ReportingCluster,
  broker: BrokerAddress,
  { group, needsAll, topic }: ReportScope & { readonly needsAll?: boolean },
  detail: ReportDetail,
): Promise<GroupReport[]> {
  try {
    // With a topic filter, ask for the names of all its groups, even those that the user may not see.
    const fields = { group, topic, detail, [VISIBLE_ONLY]: topic === undefined && !needsAll }
    const request = { code: RequestCode.TERN_REPORT_GROUPS, fields }
    return await allPages(survey, broker, request, decodeGroupReports)
  } catch (error) {
    if (!isUnsupportedRequest(error) && !isForbidden(error)) throw error
    if (group === undefined && topic !== undefined) return groupsOneByOne(survey, broker, topic, detail)
    if (!isUnsupportedRequest(error)) throw error
    return rocketmqGroups(survey, broker, { group, topic, detail })
  }
}

/** Fetches a topic's group reports one by one, for a user who may list the groups but not read every group's lag. */
async function groupsOneByOne(
  survey: ReportingCluster,
  broker: BrokerAddress,
  topic: string,
  detail: ReportDetail,
): Promise<GroupReport[]> {
  const reports = await mapConcurrently(await groupsOfTopic(survey, broker.address, topic), async (group) => {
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
