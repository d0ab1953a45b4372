import { asChange, asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { both, onCluster, onGroup, onTopic, unlessVisibleOnly } from '../../../../auth/requests/rights.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { type PagedTable, TablePages } from '../../../../broker/tables/metadata/metadata-page.ts'
import { visiblePart } from '../../../../broker/tables/metadata/visible-names.ts'
import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { ONLY_GROUP, RequestCode } from '../../../../protocol/frame/request-code.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'
import { scopeOf } from '../../../../protocol/model/change-scope.ts'
import {
  decodeSubscriptionGroupConfig,
  decodeSubscriptionGroupListInSteps,
  encodeSubscriptionGroupConfig,
  encodeSubscriptionGroupTable,
  type SubscriptionGroupConfig,
  subscriptionGroupTableJson,
} from '../../../../protocol/model/subscription-group-config.ts'
import { GroupAdmin } from '../../model/admin/group-admin.ts'
import { encodeGroupForbidden } from '../../model/bodies/group-subscription.ts'
import { groupConfigAccesses, groupListAccesses } from '../guard/body-rights.ts'
import type { SenderPermissions } from '../guard/sender-permissions.ts'
import { inSteps } from '../in-steps.ts'
import { tableBody, WholeTableEncoder } from '../reply/whole-tables.ts'
import { changeResponse } from './change-response.ts'
import { pageRequestOf } from './page-request.ts'

export const groupRequests = {
  UPDATE_AND_CREATE_SUBSCRIPTIONGROUP: asChange({ ofBody: groupConfigAccesses }),
  UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST: asChange({ ofBody: groupListAccesses }),
  TERN_CHECK_GROUP_LIST: asQuery({ ofBody: groupListAccesses }, { atSlave: 'change' }),
  GET_SUBSCRIPTIONGROUP_CONFIG: asQuery(onGroup('group', 'Get')),
  DELETE_SUBSCRIPTIONGROUP: asChange(onGroup('groupName', 'Delete')),
  UPDATE_AND_GET_GROUP_FORBIDDEN: asChange(both(onTopic('topic', 'Update'), onGroup('group', 'Update'))),
  GET_ALL_SUBSCRIPTIONGROUP_CONFIG: asQuery(unlessVisibleOnly(onCluster('Get', 'List'))),
} satisfies RequestDeclarations

/** Consumer group requests of admin tools (docs/protocol/requests.md#administration). */
export function groupHandlers(broker: Broker, senders: SenderPermissions): HandlersByCode {
  const admin = new GroupAdmin(broker)
  return {
    [RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP]: inSteps(broker, function* ({ body }) {
      const fields = yield* JsonFields.ofBodyInSteps(body, 'subscription group config')
      return changeResponse(broker, yield* admin.putting([decodeSubscriptionGroupConfig(fields)]))
    }),
    [RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST]: inSteps(broker, function* ({ body }) {
      return changeResponse(broker, yield* admin.putting(yield* decodeSubscriptionGroupListInSteps(body)))
    }),
    [RequestCode.TERN_CHECK_GROUP_LIST]: inSteps(broker, function* ({ body }) {
      yield* admin.checking(yield* decodeSubscriptionGroupListInSteps(body))
      return {}
    }),
    ...tableHandler(broker, admin, senders),
    [RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG]: (request) => ({
      body: encodeSubscriptionGroupConfig(admin.config(request.text('group'))),
    }),
    [RequestCode.DELETE_SUBSCRIPTIONGROUP]: (request) => {
      // RocketMQ 4 calls this field `removeOffset`.
      const withOffsets = request.boolean('cleanOffset') || request.boolean('removeOffset')
      const name = request.text('groupName')
      return changeResponse(broker, broker.definitions.deleteGroup(name, withOffsets, scopeOf(request)))
    },
    [RequestCode.UPDATE_AND_GET_GROUP_FORBIDDEN]: (request) => {
      const [group, topic] = [request.text('group'), request.text('topic')]
      const wanted = request.optionalText('readable') === undefined ? undefined : request.boolean('readable')
      const changed = changeResponse(broker, admin.setReadable(group, topic, wanted))
      const body = encodeGroupForbidden({
        group,
        topic,
        readable: wanted ?? broker.groups.mayRead(group, topic),
      })
      return changed instanceof Promise ? changed.then((response) => ({ ...response, body })) : { body }
    },
  }
}

/** Returns all groups, a page of them, or one. */
function tableHandler(
  { groups, host }: Broker,
  admin: GroupAdmin,
  senders: SenderPermissions,
): HandlersByCode {
  const words = { entries: 'groups', advice: 'request them in pages, as tools since RocketMQ 5.3.4 do' }
  const whole = new WholeTableEncoder(host.clock, words, () => groups.content())
  const pagesOf = (table: PagedTable<SubscriptionGroupConfig>): TablePages<SubscriptionGroupConfig> =>
    new TablePages(table, ({ groupName }) => groupName, host.clock)
  const allPages = pagesOf(groups)
  return {
    [RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG]: async (request) => {
      const only = request.optionalText(ONLY_GROUP)
      const visible = senders.visibleInLists(request)
      if (only !== undefined) {
        const table = admin.tableOf(only)
        const isShown = !visible || visible.hasGroup(only)
        return {
          body: encodeSubscriptionGroupTable(
            isShown ? table : { ...table, subscriptionGroupTable: new Map() },
          ),
        }
      }
      const wanted = pageRequestOf(request, 'groupSeq', 'maxGroupNum')
      if (!wanted && !visible) return { body: await whole.body() }
      const pages = visible
        ? pagesOf(
            await visiblePart<SubscriptionGroupConfig>(
              groups,
              ({ groupName }) => visible.hasGroup(groupName),
              host.clock,
            ),
          )
        : allPages
      const { count, dataVersion, entries } = await pages.page(wanted)
      const json = subscriptionGroupTableJson(entries, {
        dataVersion,
        // Omit the table of forbidden topics for users who may not see all topic names.
        forbiddenTable: groups.forbiddenOf(visible ? [] : entries),
      })
      return { body: await tableBody(json, host.clock, words), extFields: { totalGroupNum: String(count) } }
    },
  }
}
