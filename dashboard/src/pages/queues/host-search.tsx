import { NativeSelect, TextInput } from '@mantine/core'
import { type ReactNode, useState } from 'react'
import { useVerb } from '../../api/queries.ts'
import { SearchForm } from '../../parts/search-form.tsx'
import { setParams, useRoute } from '../../shell/route.ts'
import { t } from '../../text/language.ts'

/** The virtual hosts of the user, and the chosen one: that of the address, or else the first. */
export function useHosts(): { readonly vhost: string; readonly all: readonly string[] } {
  const { data } = useVerb<{ vhost: string }>('vhost list', { max: 1000 }, { refreshMs: false })
  const names = data?.rows?.map((row) => row.vhost) ?? []
  const { vhost = names[0] ?? '/' } = useRoute().params
  return { vhost, all: [...new Set([...names, vhost])] }
}

/** Puts `vhost` and `contains` into the address. */
export function HostSearch({ children }: { readonly children?: ReactNode }): ReactNode {
  const { all, vhost } = useHosts()
  const [contains, setContains] = useState(useRoute().params.contains ?? '')
  return (
    <SearchForm onSubmit={() => setParams({ contains })}>
      <NativeSelect
        label={t('Virtual host')}
        data={all}
        value={vhost}
        onChange={({ target }) => setParams({ vhost: target.value })}
      />
      <TextInput
        label={t('Name contains')}
        value={contains}
        onChange={({ target }) => setContains(target.value)}
      />
      {children}
    </SearchForm>
  )
}
