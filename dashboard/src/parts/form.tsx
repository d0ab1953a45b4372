import type { ReactNode } from 'react'

interface FormProps {
  readonly onSubmit: () => void
  readonly className?: string
  readonly children: ReactNode
}

/** A form that the page handles itself. The content security policy lets the browser submit none. */
export function Form({ onSubmit, className, children }: FormProps): ReactNode {
  return (
    <form
      className={className}
      onSubmit={(event) => {
        event.preventDefault()
        onSubmit()
      }}
    >
      {children}
    </form>
  )
}
