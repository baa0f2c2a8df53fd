package server

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/internal/limit/admission"
)

var (
	descAdmissionWaiting = prometheus.NewDesc("keyraft_admission_waiting", "Requests that wait because the node is short of CPU, by class.", []string{"class"}, nil)
	descAdmissionOldest  = prometheus.NewDesc("keyraft_admission_wait_seconds", "How long the oldest waiting request has waited, by class.", []string{"class"}, nil)
	descAdmissionRefused = prometheus.NewDesc("keyraft_admission_refused_total", "Requests refused because they waited longer than limits.queue_time, by class.", []string{"class"}, nil)
)

// admissionMetrics reports the load of the queues in which requests wait while the node is overloaded.
type admissionMetrics func(admission.Lane) admission.Load

// Describe sends the descriptors of the admission metrics to Prometheus.
func (admissionMetrics) Describe(to chan<- *prometheus.Desc) {
	to <- descAdmissionWaiting
	to <- descAdmissionOldest
	to <- descAdmissionRefused
}

// Collect sends the load of each queue to Prometheus.
func (loadOf admissionMetrics) Collect(to chan<- prometheus.Metric) {
	for lane := range admission.Lanes {
		load := loadOf(lane)
		to <- prometheus.MustNewConstMetric(descAdmissionWaiting, prometheus.GaugeValue, float64(load.Waiting), lane.String())
		to <- prometheus.MustNewConstMetric(descAdmissionOldest, prometheus.GaugeValue, load.Oldest.Seconds(), lane.String())
		to <- prometheus.MustNewConstMetric(descAdmissionRefused, prometheus.CounterValue, float64(load.Refused), lane.String())
	}
}
