import type { ReactNode } from 'react'
import type { Input } from '../api/http.ts'
import type { Maybe } from '../api/rows.ts'
import { type Phrase, t } from '../text/language.ts'
import { Link } from './links.tsx'

export interface DestinationName {
  readonly kind: string
  readonly name: string
  readonly vhost?: Maybe<string>
  readonly broker?: Maybe<string>
}

/** A topic, group, queue, exchange, MQTT session or shared subscription. */
export interface DestinationRow extends DestinationName {
  readonly state: Maybe<string>
  readonly hasContradiction: Maybe<boolean>
  readonly backlog: Maybe<number>
  readonly ageSeconds: Maybe<number>
  readonly deadLetters: Maybe<number>
  readonly bytes: Maybe<number>
}

const titles: Readonly<Record<string, Phrase>> = {
  topic: 'Topic',
  group: 'Group',
  queue: 'Queue',
  exchange: 'Exchange',
  session: 'Session',
  share: 'Shared subscription',
}

export function kindText({ kind }: DestinationName): string {
  const title = titles[kind]
  return title ? t(title) : kind
}

/** The name, with its virtual host unless that is the default one. */
export function nameText({ name, vhost }: DestinationName): string {
  return vhost && vhost !== '/' ? `${name} (${vhost})` : name
}

/** The page of a destination. Each kind has a page of its name, except shared subscriptions. */
export function placeOf({ broker, kind, name, vhost }: DestinationName): { page: string; params: Input } {
  if (kind === 'share') return { page: 'sessions', params: { tab: 'shared', broker: broker ?? undefined } }
  return { page: kind, params: { name, ...(vhost ? { vhost } : { broker: broker ?? undefined }) } }
}

export function DestinationLink({ to }: { readonly to: DestinationName }): ReactNode {
  return <Link {...placeOf(to)}>{nameText(to)}</Link>
}
