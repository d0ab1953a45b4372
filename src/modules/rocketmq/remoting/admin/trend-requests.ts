import { asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onCluster, oneOrAll, onGroup, onTopic } from '../../../../auth/requests/rights.ts'
import { type TrendSubject, trendRangeOf, trendsOf } from '../../../../broker/admin/reports/trends.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { HandlersByCode, Request } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'

export const trendRequests = {
  TERN_GET_TREND: asQuery(
    oneOrAll('topic', onTopic('topic', 'Get'), oneOrAll('group', onGroup('group', 'Get'), onCluster('Get'))),
    { atMember: 'own' },
  ),
} satisfies RequestDeclarations

/** Handles TERN_GET_TREND (docs/protocol/requests.md#administration). No body if the topic or group is unknown. */
export function trendHandlers(broker: Broker): HandlersByCode {
  return {
    [RequestCode.TERN_GET_TREND]: async (request) => {
      const [trends, subject, range] = [trendsOf(broker), subjectOf(request), trendRangeOf(request)]
      if (subject.kind === 'topic' && !broker.topics.get(subject.name)) return {}
      if (subject.kind === 'group' && !broker.groups.get(subject.name)) return {}
      return { body: Buffer.from(JSON.stringify(await trends.read(subject, range))) }
    },
  }
}

function subjectOf(request: Request): TrendSubject {
  for (const kind of ['topic', 'group'] as const) {
    const name = request.optionalText(kind)
    if (name) return { kind, name }
  }
  return { kind: 'broker' }
}
