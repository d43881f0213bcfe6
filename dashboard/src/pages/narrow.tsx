// Columns for a narrow screen, which leaves out the minor ones.
import type { Column } from '../ui/table'

// The column, with what the others show beneath it.
export const withBeneath = <T,>(column: Column<T>, ...others: Column<T>[]): Column<T> => ({
    ...column,
    show: row => (
        <>
            {(column.show ?? column.value)(row)}
            {others.map(other => (
                <small key={other.word} class="narrow-only">
                    {(other.show ?? other.value)(row)}
                </small>
            ))}
        </>
    ),
})

// The column, with its text on several lines rather than making the table wider than the page.
export const wrapping = <T,>(column: Column<T>): Column<T> => ({
    ...column,
    show: row => <span class="wraps">{(column.show ?? column.value)(row)}</span>,
})
