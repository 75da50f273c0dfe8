// Runs paired rounds, and prints their medians beside the goals.

export interface Figure {
    name: string;
    rounds: number[];
    goal?: { wanted: string; isMet: (value: number) => boolean };
}

export const below = (limit: number) => ({ wanted: `< ${limit}`, isMet: (value: number) => value < limit });
export const atMost = (limit: number) => ({ wanted: `≤ ${limit}`, isMet: (value: number) => value <= limit });

export function quantile(values: number[], share: number): number {
    const sorted = values.toSorted((a, b) => a - b);
    const rank = (sorted.length - 1) * share;
    return (sorted[Math.floor(rank)] + sorted[Math.ceil(rank)]) / 2;
}

/** Runs the competitors in turn, in reverse order every second round. Returns a maker of figures from each round's results. */
export async function compete<Name extends string, Result>(
    rounds: number,
    competitors: Record<Name, () => Promise<Result>>,
) {
    const names = Object.keys(competitors) as Name[];
    const results = Array.from({ length: rounds }, () => ({}) as Record<Name, Result>);
    for (const round of results) {
        for (const name of names) round[name] = await competitors[name]();
        names.reverse();
    }
    return (name: string, value: (round: Record<Name, Result>) => number, goal?: Figure["goal"]): Figure => ({
        name,
        rounds: results.map(value),
        goal,
    });
}

/** Prints a table, and returns whether all its goals are met. */
export function report(figures: Figure[]): boolean {
    const row = (name: string, wanted: string, found: string, rounds = "", verdict = "") =>
        console.log(
            `${name.padEnd(62)}${wanted.padStart(6)}${found.padStart(10)}${rounds.padStart(21)}   ${verdict}`.trimEnd(),
        );
    row("", "wanted", "found", "rounds that met it");
    for (const { name, rounds, goal } of figures) {
        const median = quantile(rounds, 0.5);
        const found = median < 100 ? median.toFixed(2) : Math.round(median).toLocaleString("en");
        if (goal) {
            const met = `${rounds.filter(goal.isMet).length} of ${rounds.length}`;
            row(name, goal.wanted, found, met, goal.isMet(median) ? "met" : "MISSED");
        } else {
            row(`  ${name}`, "", found);
        }
    }
    return figures.every(({ rounds, goal }) => goal?.isMet(quantile(rounds, 0.5)) ?? true);
}
