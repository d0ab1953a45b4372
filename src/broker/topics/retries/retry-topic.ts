import { TopicSysFlag } from '../../../protocol/message/sys-flag.ts'
import { retryTopicOf } from '../../../protocol/model/names.ts'
import { PERMISSION_DEFAULT } from '../../../protocol/model/permission.ts'
import type { SubscriptionGroupConfig } from '../../../protocol/model/subscription-group-config.ts'
import type { Topic, TopicTable } from '../../tables/metadata/topic-table.ts'

/** Returns the retry topic of a group. Creates it if it does not exist. */
export function ensureRetryTopic(
  topics: TopicTable,
  { groupName, retryQueueNums }: SubscriptionGroupConfig,
  isUnitMode = false,
): Topic {
  return topics.ensure(retryTopicOf(groupName), {
    readQueueNums: retryQueueNums,
    writeQueueNums: retryQueueNums,
    perm: PERMISSION_DEFAULT,
    topicSysFlag: isUnitMode ? TopicSysFlag.UNIT_SUB : 0,
  })
}
