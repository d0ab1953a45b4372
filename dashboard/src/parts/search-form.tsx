import { Button, Group, SimpleGrid, Stack } from '@mantine/core'
import type { ReactNode } from 'react'
import { t } from '../text/language.ts'
import { Form } from './form.tsx'

interface SearchFormProps {
  readonly onSubmit: () => void
  /** Label of the button. Default: "Search". */
  readonly action?: string
  /** Further buttons. */
  readonly tools?: ReactNode
  readonly children: ReactNode
}

/** Fields that select what a page shows. */
export function SearchForm({ onSubmit, action = t('Search'), tools, children }: SearchFormProps): ReactNode {
  return (
    <Form className="panel" onSubmit={onSubmit}>
      <Stack gap="sm">
        <SimpleGrid cols={{ base: 1, xs: 2, sm: 3 }} verticalSpacing="xs">
          {children}
        </SimpleGrid>
        <Group gap="xs">
          <Button type="submit">{action}</Button>
          {tools}
        </Group>
      </Stack>
    </Form>
  )
}
