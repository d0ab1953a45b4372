import { MqError } from '../../../../base/errors.ts'
import { setNewest } from '../../../../base/newest.ts'
import { groupOfTopic, isRetryTopic } from '../../../../protocol/model/names.ts'
import { ExpressionType, type SubscriptionData } from '../../../../protocol/model/subscription-data.ts'
import { tagCodesOf } from '../../../../protocol/model/tag-expression.ts'
import { compileSql } from '../../../../protocol/sql/compiled-sql.ts'
import type { MessageFilter } from '../../../../store/read/read-request.ts'
import type { ConsumerFilters } from './consumer-filters.ts'
import { ExactTagFilter, RetryMessageFilter, SqlMessageFilter, TagFilter } from './message-filter.ts'

/** Settings for SQL92 filters. */
export interface FilterSettings {
  /** Whether SQL92 filters are enabled. */
  readonly enablePropertyFilter: boolean
  /** Whether messages of retry topics are filtered too, by the group's filter for their original topic. */
  readonly filterSupportRetry: boolean
}

/**
 * Maximum number of cached expressions from requests. Clients that pull by themselves send their
 * expression with every pull.
 */
const COMPILED_MAX = 100

/** Selects the filter for a consumer's subscription. Its methods return undefined if all messages match. */
export class FilterSelection {
  readonly #settings: FilterSettings
  readonly #filters: ConsumerFilters
  readonly #bySubscription = new WeakMap<SubscriptionData, TagFilter>()
  /** Compiled expressions of requests, least recently used first. */
  readonly #compiled = new Map<string, SqlMessageFilter>()

  constructor(settings: FilterSettings, filters: ConsumerFilters) {
    this.#settings = settings
    this.#filters = filters
  }

  /**
   * Checks whether the broker can filter by an expression (CHECK_CLIENT_CONFIG).
   * @throws MqError filterNotSupported, subscriptionParseFailed
   */
  check({ expressionType, subString }: Pick<SubscriptionData, 'expressionType' | 'subString'>): void {
    if (isTagType(expressionType)) return
    this.#requireSupport(expressionType)
    compileSql(subString)
  }

  /**
   * Returns the filter for a request that contains its expression.
   * @param isTagExact whether tags with the same hash are told apart. That requires reading the messages
   * @throws MqError subscriptionParseFailed, filterNotSupported
   */
  ofRequest(
    expressionType: string,
    expression: string | undefined,
    isTagExact = false,
  ): MessageFilter | undefined {
    if (isTagType(expressionType)) {
      const tags = isTagExact ? new Set<string>() : undefined
      const codes = tagCodesOf(expression, tags)
      if (codes.size === 0) return undefined
      return tags ? new ExactTagFilter(codes, tags) : new TagFilter(codes)
    }
    if (expression === undefined || expression === '')
      throw new MqError(
        'subscriptionParseFailed',
        `the subscription has no expression of type ${expressionType}`,
      )
    this.#requireSupport(expressionType)
    return this.#compile(expression)
  }

  /**
   * Returns the filter for a subscription from a heartbeat.
   * @param subVersion version of the subscription that the client uses for its pull
   * @throws MqError filterDataNotExist, filterDataNotLatest, filterNotSupported,
   *   subscriptionParseFailed
   */
  ofSubscription(
    group: string,
    subscription: SubscriptionData,
    subVersion: number,
  ): MessageFilter | undefined {
    const { topic, expressionType } = subscription
    if (subscription.classFilterMode) return undefined
    if (isTagType(expressionType)) return this.#tagFilter(subscription)
    const filter = this.#filters.require(group, topic, subVersion)
    this.#requireSupport(expressionType)
    if (!this.#settings.filterSupportRetry || !isRetryTopic(topic)) return filter
    const retryingGroup = groupOfTopic(topic) ?? group
    return new RetryMessageFilter((origin) => this.#filters.validFilter(retryingGroup, origin)?.sql)
  }

  #tagFilter(subscription: SubscriptionData): TagFilter | undefined {
    if (subscription.codeSet.length === 0) return undefined
    const known = this.#bySubscription.get(subscription)
    if (known) return known
    const filter = new TagFilter(new Set(subscription.codeSet))
    this.#bySubscription.set(subscription, filter)
    return filter
  }

  #compile(expression: string): SqlMessageFilter {
    const filter = this.#compiled.get(expression) ?? new SqlMessageFilter(compileSql(expression))
    setNewest(this.#compiled, expression, filter, COMPILED_MAX)
    return filter
  }

  #requireSupport(expressionType: string): void {
    if (expressionType === ExpressionType.SQL92 && this.#settings.enablePropertyFilter) return
    const todo =
      expressionType === ExpressionType.SQL92
        ? 'set enablePropertyFilter=true at the broker'
        : 'use TAG or SQL92'
    throw new MqError(
      'filterNotSupported',
      `The broker does not support consumer to filter message by ${expressionType}: ${todo}`,
    )
  }
}

/** Whether an expression consists of tags. Clients that support only tags send no type (ExpressionType.isTagType). */
export function isTagType(expressionType: string): boolean {
  return expressionType === '' || expressionType === ExpressionType.TAG
}
