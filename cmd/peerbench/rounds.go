package main

import (
	"context"
	"fmt"
	"os"
	"slices"
)

// takeTurns runs all rounds, and returns the results by contender and then by round.
func takeTurns[T any](what string, cs []contender, rounds int, measure func(i int) (T, error)) ([][]T, error) {
	results := make([][]T, len(cs))
	for round := range rounds {
		if err := takeRound(what, cs, round, results, measure); err != nil {
			return nil, err
		}
	}
	return results, nil
}

// takeRound calls measure with the index of each contender, and appends to that contender's results. The
// order rotates with the round, so that no contender always runs first.
func takeRound[T any](what string, cs []contender, round int, results [][]T, measure func(i int) (T, error)) error {
	defer progress("")
	for turn := range cs {
		i := (round + turn) % len(cs)
		step := fmt.Sprintf("%s, round %d, %s", what, round+1, cs[i].title)
		progress("%s", step)
		one, err := measure(i)
		if err != nil {
			return fmt.Errorf("%s: %w", step, err)
		}
		results[i] = append(results[i], one)
	}
	return nil
}

// takeFreshTurns is takeTurns with a new deployment for every turn.
func takeFreshTurns[T any](ctx context.Context, what string, cs []contender, rounds int, measure func(context.Context, *deployment) (T, error)) ([][]T, error) {
	return takeTurns(what, cs, rounds, func(i int) (none T, _ error) {
		d, err := deploy(ctx, cs[i])
		if err != nil {
			return none, err
		}
		defer d.close()
		return measure(ctx, d)
	})
}

// nthTrials selects the trial with index n from turns that each ran several.
func nthTrials(turns [][][]trial, n int) outcome {
	o := make(outcome, len(turns))
	for i, rounds := range turns {
		for _, trials := range rounds {
			o[i] = append(o[i], trials[n])
		}
	}
	return o
}

func median(figures []float64) float64 {
	sorted := slices.Sorted(slices.Values(figures))
	n := len(sorted)
	if n == 0 {
		return 0
	}
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

// medianOf calls the figure function on each sample and returns the median of the results.
func medianOf[T any](samples []T, figure func(T) float64) float64 {
	var all []float64
	for _, one := range samples {
		all = append(all, figure(one))
	}
	return median(all)
}

// progress shows on standard error what is being done, in one line; an empty
// text removes it.
func progress(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "\r%-78s", fmt.Sprintf(format, args...))
	if format == "" {
		fmt.Fprint(os.Stderr, "\r")
	}
}
