import type { CatalogueDraft } from '../../broker/tables/catalogue/section.ts'
import { SUBSTITUTES, type SubstituteQueues } from '../../protocol/catalogue/drains.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { type Share, shareOf, TOPICS, type TopicEntry } from '../../protocol/catalogue/topics.ts'
import { isWritable, Permission } from '../../protocol/model/permission.ts'
import { rankedGroups } from '../topics/placement.ts'
import { newTopicId, removeShares, withShare } from '../topics/topic-entries.ts'
import { BATCH_COUNT, type BatchEdit, type DrainView, nextBatchEdit } from './drain-view.ts'

/**
 * Adds substitute queues on other groups for topics that only the draining group accepts sends for. They open first for
 * consumers, then for producers.
 */
export class Substitutes {
  readonly #view: DrainView
  readonly #group: string

  constructor(view: DrainView, group: string) {
    this.#view = view
    this.#group = group
  }

  get all(): SubstituteQueues[] {
    return [...this.#view.catalogue.all(SUBSTITUTES)].flatMap(([, each]) =>
      each.from === this.#group ? each : [],
    )
  }

  /** Returns the topics that need substitute queues and have none. */
  topicsWithoutSubstitute(countMax?: number): Promise<string[]> {
    const { catalogue } = this.#view
    const needsSubstitute = (entry: TopicEntry, topic: string): boolean => {
      const known = catalogue.get(SUBSTITUTES, this.#keyOf(topic))
      return (
        takesSends(shareOf(entry, this.#group)) &&
        !this.#otherShares(entry).some((share) => takesSends(share) || share.group === known?.to)
      )
    }
    return this.#view.topicsOn(this.#group, needsSubstitute, countMax)
  }

  async addEdit(): Promise<BatchEdit> {
    const topics = await this.topicsWithoutSubstitute(BATCH_COUNT)
    if (topics.length === 0) return undefined
    const heirs = await this.#view.replacementGroupsOf(this.#group)
    return nextBatchEdit(topics, (draft, topic) => {
      const entry = draft.get(TOPICS, topic)
      const own = shareOf(entry, this.#group)
      const [present] = entry ? this.#otherShares(entry) : []
      const to = present?.group ?? rankedGroups(topic, heirs)[0]
      if (!entry || !own || to === undefined) return
      const base = present ?? { ...own, group: to, id: newTopicId(this.#view.host, topic) }
      const share = {
        ...base,
        read: base.read || own.read,
        write: base.write || base.read || own.write,
        perm: own.perm & ~Permission.WRITE,
      }
      draft.set(TOPICS, topic, withShare(entry, share))
      draft.set(SUBSTITUTES, this.#keyOf(topic), {
        from: this.#group,
        topic,
        to,
        isNew: !present,
        isOpen: false,
      })
    })
  }

  /** Makes consumer groups start at the first message of the new queues. Success proves all changes are applied. */
  async addReaders(): Promise<void> {
    const { all } = this
    for (const group of new Set(all.map(({ to }) => to))) {
      const topics = all.flatMap(({ to, topic }) => (to === group ? topic : []))
      await this.#view.copyConsumerGroups(this.#group, group, topics)
    }
  }

  openEdit(): BatchEdit {
    return nextBatchEdit(
      this.all.filter(({ isOpen }) => !isOpen),
      (draft, substitute) => {
        editPerm(draft, substitute, (perm) => perm | Permission.WRITE)
        draft.set(SUBSTITUTES, this.#keyOf(substitute.topic), { ...substitute, isOpen: true })
      },
    )
  }

  /** Returns the edit that undoes the substitutes. Queues that may have messages stay readable. */
  undoEdit(): BatchEdit {
    return nextBatchEdit(this.all, (draft, substitute) => {
      const { isNew, isOpen, to, topic } = substitute
      draft.delete(SUBSTITUTES, this.#keyOf(topic))
      if (!takesSends(shareOf(draft.get(TOPICS, topic), this.#group))) return
      if (isOpen) editPerm(draft, substitute, (perm) => perm & ~Permission.WRITE)
      else if (isNew && !takesSends(shareOf(draft.get(TOPICS, topic), to))) removeShares(draft, topic, [to])
    })
  }

  cleanupEdit(): BatchEdit {
    return nextBatchEdit(this.all, (draft, { topic }) => draft.delete(SUBSTITUTES, this.#keyOf(topic)))
  }

  #otherShares({ shares }: TopicEntry): Share[] {
    return shares.filter(
      ({ group }) => group !== this.#group && this.#view.catalogue.get(GROUPS, group)?.state === 'active',
    )
  }

  #keyOf(topic: string): string {
    return `${this.#group} ${topic}`
  }
}

function takesSends(share: Share | undefined): boolean {
  return share !== undefined && share.write > 0 && isWritable(share.perm)
}

function editPerm(
  draft: CatalogueDraft,
  { to, topic }: SubstituteQueues,
  edit: (perm: number) => number,
): void {
  const entry = draft.get(TOPICS, topic)
  const share = shareOf(entry, to)
  if (entry && share) draft.set(TOPICS, topic, withShare(entry, { ...share, perm: edit(share.perm) }))
}
