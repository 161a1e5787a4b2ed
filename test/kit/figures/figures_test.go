package figures

import "testing"

func TestTableKeepsOrderAndShowsGaps(t *testing.T) {
	table := Table{Head: []string{"what", "a", "b"}}
	table.Set("slow", "b", Judged(Number(120.4), false))
	table.Set("fast", "a", Judged(Number(0), true))
	table.Set("slow", "a", Number(1.5))
	const want = "| what | a | b |\n|---|---|---|\n| slow | 1.50 | 120, **missed** |\n| fast | 0, met | – |\n\n"
	if got := table.String(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestPercentile(t *testing.T) {
	for percent, want := range map[int]int{1: 1, 50: 2, 99: 3, 100: 3} {
		if got := Percentile([]int{3, 1, 2}, percent); got != want {
			t.Errorf("p%d is %d, want %d", percent, got, want)
		}
	}
}
