import { asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import {
  both,
  ifPresent,
  onCluster,
  oneOrAll,
  onGroup,
  onTopic,
  unlessVisibleOnly,
} from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import { Destinations } from '../../../../broker/admin/reports/destinations.ts'
import { GroupReports } from '../../../../broker/admin/reports/group-reports.ts'
import type { ReportPage } from '../../../../broker/admin/reports/report-page.ts'
import { TopicReports } from '../../../../broker/admin/reports/topic-reports.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { encodeJsonReport } from '../../../../protocol/body/json-report.ts'
import { type ReportDetail, reportDetails } from '../../../../protocol/body/reports.ts'
import type { HandlersByCode, Request, Response } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { DESTINATIONS_MAX, STUCK_MS, withoutClient } from '../../../../protocol/model/destinations.ts'
import type { Visibility } from '../../../contract/management.ts'
import { ParkedCount } from '../../model/admin/parked-count.ts'
import type { SenderPermissions } from '../guard/sender-permissions.ts'
import { BODY_BYTES_MAX, tableTooLargeError } from '../reply/whole-tables.ts'

const rightToListAll = unlessVisibleOnly(onCluster('Get'))

export const reportRequests = {
  TERN_REPORT_TOPICS: asQuery(oneOrAll('topic', onTopic('topic', 'Get'), rightToListAll)),
  TERN_REPORT_GROUPS: asQuery(
    oneOrAll(
      'group',
      both(onGroup('group', 'Get'), ifPresent('topic', onTopic('topic', 'Get'))),
      rightToListAll,
    ),
  ),
  TERN_COUNT_PARKED: asQuery(onCluster('Get')),
  TERN_REPORT_DESTINATIONS: asQuery(rightToListAll),
  TERN_REPORT_TROUBLES: asQuery(onCluster('Get')),
} satisfies RequestDeclarations

/** Requests for summaries of all topics and groups (docs/protocol/requests.md#administration). */
export function reportHandlers(
  broker: Broker,
  senders: SenderPermissions,
  visibilityOf: (request: Request) => Visibility,
): HandlersByCode {
  const [topics, groups, parked] = [
    new TopicReports(broker),
    GroupReports.of(broker),
    new ParkedCount(broker),
  ]
  return {
    [RequestCode.TERN_REPORT_TOPICS]: async (request) =>
      responseOf(
        await topics.page({
          ...pageOf(request),
          withSystem: request.boolean('withSystem'),
          visible: senders.visibleInReports(request),
        }),
      ),
    [RequestCode.TERN_REPORT_GROUPS]: async (request) => {
      const group = request.optionalText('group') || undefined
      // `Get` permission on a group includes seeing the names of its topics.
      const visible = group === undefined ? senders.visibleInReports(request) : undefined
      const detail = detailOf(request)
      const showsUser = detail === 'members' ? visibilityOf(request).seesClientsOf : undefined
      return responseOf(await groups.page({ ...pageOf(request), group, detail, visible, showsUser }))
    },
    [RequestCode.TERN_COUNT_PARKED]: async () => ({ extFields: { count: String(await parked.read()) } }),
    [RequestCode.TERN_REPORT_DESTINATIONS]: async (request) => {
      const [topicNames, others] = [senders.visibleInReports(request), visibilityOf(request)]
      const report = await Destinations.of(broker).report({
        countMax: Math.min(Math.max(request.optionalInteger('max', 10), 1), DESTINATIONS_MAX),
        contains: request.optionalText('contains'),
        sees: (each) =>
          each.kind === 'topic' ? (topicNames?.hasTopic(each.name) ?? true) : others.sees(each),
        seesTotals: topicNames === undefined,
      })
      return { body: encodeJsonReport(report) }
    },
    [RequestCode.TERN_REPORT_TROUBLES]: async (request) => {
      const [stuckMs, visibility] = [request.optionalInteger('stuckMs', STUCK_MS), visibilityOf(request)]
      const troubles = await Destinations.of(broker).troubles(stuckMs, (at) => visibility.sees(at))
      const shown = troubles.map((each) =>
        each.user === undefined || visibility.seesClientsOf?.(each.user) ? each : withoutClient(each),
      )
      return { body: encodeJsonReport(shown) }
    },
  }
}

function pageOf(request: Request): { topic: string | undefined; seq: number } {
  return { topic: request.optionalText('topic') || undefined, seq: request.optionalInteger('seq', 0) }
}

function detailOf(request: Request): ReportDetail {
  const text = request.optionalText('detail') ?? 'ages'
  const detail = reportDetails.find((each) => each === text)
  if (detail) return detail
  throw new MqError('invalidParameter', `detail must be one of ${reportDetails.join(', ')}`)
}

function responseOf({ body, nextSeq }: ReportPage): Response {
  if (body.length > BODY_BYTES_MAX)
    throw tableTooLargeError({ entries: 'queues', advice: 'ask for one topic at a time' })
  return { body, ...(nextSeq !== undefined && { extFields: { nextSeq: String(nextSeq) } }) }
}
