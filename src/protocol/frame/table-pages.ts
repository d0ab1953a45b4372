import { RequestCode } from './request-code.ts'

/** Entries per page of a topic or group table. RocketMQ brokers return no more than this. */
export const PAGE_ENTRIES = 2000

/** How a table of a broker is requested in pages. */
export interface TablePages {
  readonly code: number
  /** Name of the request field with the position at which the page begins. */
  readonly seq: string
  readonly countMax: string
  /** Field of the response with the number of all entries. Brokers before 5.3.4 return no pages. */
  readonly total: string
}

export const TOPIC_PAGES: TablePages = {
  code: RequestCode.GET_ALL_TOPIC_CONFIG,
  seq: 'topicSeq',
  countMax: 'maxTopicNum',
  total: 'totalTopicNum',
}

/**
 * Fields for pages of GET_BROKER_CONSUME_STATS, a TernMQ extension. A response names the group and topic
 * with which the next page begins, and the next request repeats them. RocketMQ returns everything at once.
 */
export const PROGRESS_PAGES = { isPaged: 'isPaged', group: 'nextGroup', topic: 'nextTopic' } as const

export const GROUP_PAGES: TablePages = {
  code: RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG,
  seq: 'groupSeq',
  countMax: 'maxGroupNum',
  total: 'totalGroupNum',
}
