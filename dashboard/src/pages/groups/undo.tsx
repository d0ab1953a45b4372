import { Group } from '@mantine/core'
import { useMutation } from '@tanstack/react-query'
import { type ReactNode, useRef } from 'react'
import { call, type Input } from '../../api/http.ts'
import { refreshAll } from '../../api/queries.ts'
import { ActionButton } from '../../parts/action-button.tsx'
import { ErrorNotice, Notice } from '../../parts/notice.tsx'
import { t } from '../../text/language.ts'

export interface UndoCall {
  readonly verb: string
  readonly input: Input
}

/** Restores offsets. That takes one call per broker. After an error the button continues with the rest. */
export function Undo({ calls }: { readonly calls: readonly UndoCall[] }): ReactNode {
  const doneCount = useRef(0)
  const undo = useMutation({
    async mutationFn() {
      for (const { verb, input } of calls.slice(doneCount.current)) {
        await call(verb, input)
        doneCount.current++
      }
    },
    onSettled: refreshAll,
  })
  if (calls.length === 0) return null
  // it takes the focus of the button that it replaces
  if (undo.isSuccess)
    return (
      <div ref={focusOnce} tabIndex={-1}>
        <Notice tone="good">{t('The previous offsets are restored.')}</Notice>
      </div>
    )
  return (
    <>
      <ErrorNotice error={undo.error} />
      <Group>
        <ActionButton variant="default" isRunning={undo.isPending} onClick={() => undo.mutate()}>
          {t('Undo')}
        </ActionButton>
      </Group>
    </>
  )
}

function focusOnce(element: HTMLElement | null): void {
  element?.focus()
}
