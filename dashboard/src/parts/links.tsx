import type { ReactNode } from 'react'
import type { Input } from '../api/http.ts'
import { hrefOf } from '../shell/route.ts'
import { t } from '../text/language.ts'
import { isLong } from './columns.ts'

export function Link({
  page,
  params,
  children,
}: {
  readonly page: string
  readonly params: Input
  readonly children: ReactNode
}): ReactNode {
  return (
    <a className="link" data-long={isLong(children) || undefined} href={hrefOf(page, params)}>
      {children}
    </a>
  )
}

/** The name of a topic or group, as a link to its page. */
export function NameLink({
  page,
  name,
}: {
  readonly page: 'topic' | 'group'
  readonly name: string
}): ReactNode {
  return (
    <Link page={page} params={{ name }}>
      {name}
    </Link>
  )
}

const LINKS_MAX = 3

interface NameLinksProps {
  readonly page: 'topic' | 'group'
  readonly items: readonly { readonly name: string; readonly remark?: string }[]
}

/** The first few names, for a cell of a table. */
export function NameLinks({ page, items }: NameLinksProps): ReactNode {
  return (
    <>
      {items.slice(0, LINKS_MAX).map(({ name, remark }) => (
        <div key={name}>
          <NameLink page={page} name={name} /> {remark}
        </div>
      ))}
      {items.length > LINKS_MAX && t('and {count} more', { count: String(items.length - LINKS_MAX) })}
    </>
  )
}
