package exporter

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"

	"holdfast/cmd/internal/view"
)

const maxReply = 16 << 20 // bytes; a component sends some tens of thousands

// client ignores HTTP_PROXY. It keeps no connection, which after a reload would lead to the proxy's old process.
var client = http.Client{Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}

// collect returns the metrics of all components, sorted by name.
func collect(ctx context.Context, sources map[string]string) []*dto.MetricFamily {
	components := slices.Sorted(maps.Keys(sources))
	replies := view.All(components, func(component string) []*dto.MetricFamily {
		families, err := fetch(ctx, sources[component])
		if err != nil { // a proxy that hands over closes the connections that it has just accepted
			families, err = fetch(ctx, sources[component])
		}
		return append(families, upFamily(err == nil))
	})
	merged := map[string]*dto.MetricFamily{}
	for i, families := range replies {
		for _, f := range families {
			for _, m := range f.Metric {
				m.Label = append(m.Label, &dto.LabelPair{Name: new("component"), Value: &components[i]})
			}
			// After an upgrade and a reload the components may be of different releases, which need not agree on a type.
			if first := merged[f.GetName()]; first == nil {
				merged[f.GetName()] = f
			} else if first.GetType() == f.GetType() {
				first.Metric = append(first.Metric, f.Metric...)
			}
		}
	}
	return slices.SortedFunc(maps.Values(merged), func(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) })
}

func upFamily(up bool) *dto.MetricFamily {
	var value float64
	if up {
		value = 1
	}
	return &dto.MetricFamily{
		Name: new("holdfast_component_up"), Help: new("1 if the component has answered this scrape."),
		Type: dto.MetricType_GAUGE.Enum(), Metric: []*dto.Metric{{Gauge: &dto.Gauge{Value: &value}}},
	}
}

// fetch returns all metrics of one component, or none.
func fetch(ctx context.Context, addr string) (families []*dto.MetricFamily, _ error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/metrics", nil)
	if err != nil {
		return nil, err
	}
	format := expfmt.NewFormat(expfmt.TypeProtoDelim)
	request.Header.Set("Accept", string(format))
	reply, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()
	if reply.StatusCode != http.StatusOK {
		return nil, errors.New(reply.Status)
	}
	for decoder := expfmt.NewDecoder(http.MaxBytesReader(nil, reply.Body, maxReply), format); ; {
		f := new(dto.MetricFamily)
		if err := decoder.Decode(f); err == io.EOF {
			return families, nil
		} else if err != nil {
			return nil, err
		}
		families = append(families, f)
	}
}

// Print writes the metrics of the component with the given admin address as text.
func Print(ctx context.Context, addr string, w io.Writer) error {
	if addr == "" {
		return errors.New("no admin address is known")
	}
	ctx, cancel := context.WithTimeout(ctx, view.Patience)
	defer cancel()
	families, err := fetch(ctx, addr)
	for _, f := range families {
		if _, err := expfmt.MetricFamilyToText(w, f); err != nil {
			return err
		}
	}
	return cmp.Or(errors.Unwrap(err), err) // without the quoted URL
}
