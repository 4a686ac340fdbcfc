#include "metrics/registry.h"

#include <algorithm>
#include <optional>

#include "base/assert.h"
#include "metrics/text.h"

namespace kvstore::metrics {
namespace {

bool is_name(std::string_view name) {
    const auto is_letter = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
    };
    return !name.empty() && is_letter(name.front()) &&
           std::all_of(name.begin(), name.end(), [&](char c) {
               return is_letter(c) || (c >= '0' && c <= '9');
           });
}

bool has_label(const Labels& labels, std::string_view wanted) {
    return std::any_of(labels.begin(), labels.end(), [wanted](const auto& label) {
        return label.first == wanted;
    });
}

}  // namespace

// Everything under one name and one set of labels, of all cores.
struct Registry::Series {
    struct Source {
        std::uint64_t id = 0;
        Callback<double()> read;
    };

    std::vector<std::unique_ptr<Counter>> counters;
    std::vector<std::unique_ptr<Gauge>> gauges;
    std::vector<std::unique_ptr<Histogram>> histograms;
    std::vector<Source> sources;
    Unit unit = Unit::kCount;

    // A summary is over what came after `window_begin`, which follows one window behind.
    HistogramSnapshot window_begin;
    HistogramSnapshot window_middle;
    std::optional<MonotonicTime> middle_taken;

    [[nodiscard]] bool is_empty() const {
        return counters.empty() && gauges.empty() && histograms.empty() && sources.empty();
    }

    [[nodiscard]] std::uint64_t count() const {
        std::uint64_t total = 0;
        for (const auto& counter : counters) {
            total += counter->value();
        }
        return total;
    }

    [[nodiscard]] double number() {
        double total = static_cast<double>(count());
        for (const auto& gauge : gauges) {
            total += static_cast<double>(gauge->value());
        }
        for (Source& source : sources) {
            total += source.read();
        }
        return total;
    }

    [[nodiscard]] HistogramSnapshot merged() const {
        HistogramSnapshot all;
        for (const auto& histogram : histograms) {
            all.merge(histogram->snapshot());
        }
        return all;
    }

    HistogramSnapshot window(const HistogramSnapshot& all, MonotonicTime now) {
        if (!middle_taken.has_value()) {
            middle_taken = now;
        } else if (now - *middle_taken >= kSummaryWindow) {
            // After a long silence both ends of the window are old.
            const bool is_stale = now - *middle_taken >= 2 * kSummaryWindow;
            window_begin = is_stale ? all : std::move(window_middle);
            window_middle = all;
            middle_taken = now;
            if (is_stale) {
                return HistogramSnapshot();
            }
        }
        return all.since(window_begin);
    }
};

struct Registry::Family {
    std::string help;
    Type type = Type::kCounter;
    std::map<std::string, Series> series;  // by the text of their labels

    [[nodiscard]] std::string_view type_name() const {
        switch (type) {
            case Type::kCounter: return "counter";
            case Type::kGauge: return "gauge";
            case Type::kHistogram: return "histogram";
            case Type::kSummary: break;
        }
        return "summary";
    }

    void expose_series(TextWriter& writer,
                       const std::string& labels,
                       Series& one,
                       MonotonicTime now) const {
        if (type == Type::kCounter && one.sources.empty()) {
            writer.add(labels, one.count());
        } else if (type == Type::kCounter || type == Type::kGauge) {
            writer.add(labels, one.number());
        } else if (type == Type::kHistogram) {
            writer.add_histogram(labels, one.merged(), one.unit);
        } else {
            const HistogramSnapshot all = one.merged();
            writer.add_summary(labels, all, one.window(all, now), one.unit);
        }
    }
};

Registration& Registration::operator=(Registration&& other) noexcept {
    std::swap(registry_, other.registry_);
    std::swap(id_, other.id_);
    return *this;
}

Registration::~Registration() {
    if (registry_ != nullptr) {
        registry_->remove_callback(id_);
    }
}

Registry::Registry() = default;
Registry::~Registry() = default;

Registry::Series& Registry::series(std::string_view name,
                                   std::string_view help,
                                   Type type,
                                   Labels labels) {
    KVSTORE_ASSERT(is_name(name));
    KVSTORE_ASSERT(type != Type::kCounter || name.ends_with("_total"));
    // The text format makes these two itself.
    KVSTORE_ASSERT(!has_label(labels, "le") && !has_label(labels, "quantile"));
    for (const auto& label : labels) {
        KVSTORE_ASSERT(is_name(label.first));
    }
    const auto [at, is_new] = families_.try_emplace(std::string(name));
    Family& family = at->second;
    if (is_new) {
        family.help = help;
        family.type = type;
    }
    KVSTORE_ASSERT(family.type == type && family.help == help);
    return family.series[label_text(labels)];
}

Counter& Registry::add_counter(std::string_view name, std::string_view help, Labels labels) {
    const std::lock_guard lock(mutex_);
    Series& one = series(name, help, Type::kCounter, std::move(labels));
    return *one.counters.emplace_back(std::make_unique<Counter>());
}

Gauge& Registry::add_gauge(std::string_view name, std::string_view help, Labels labels) {
    const std::lock_guard lock(mutex_);
    Series& one = series(name, help, Type::kGauge, std::move(labels));
    return *one.gauges.emplace_back(std::make_unique<Gauge>());
}

Histogram& Registry::add_histogram(
    std::string_view name, std::string_view help, Labels labels, Unit unit, HistogramForm form) {
    const std::lock_guard lock(mutex_);
    const Type type = form == HistogramForm::kSummary ? Type::kSummary : Type::kHistogram;
    Series& one = series(name, help, type, std::move(labels));
    KVSTORE_ASSERT(one.histograms.empty() || one.unit == unit);
    one.unit = unit;
    return *one.histograms.emplace_back(std::make_unique<Histogram>());
}

Registration Registry::add_callback(std::string_view name,
                                    std::string_view help,
                                    Type type,
                                    Labels labels,
                                    Callback<double()> read) {
    const std::lock_guard lock(mutex_);
    const std::uint64_t id = ++last_callback_;
    series(name, help, type, std::move(labels))
        .sources.push_back(Series::Source{.id = id, .read = std::move(read)});
    return Registration(*this, id);
}

Registration Registry::add_gauge_callback(std::string_view name,
                                          std::string_view help,
                                          Labels labels,
                                          Callback<double()> read) {
    return add_callback(name, help, Type::kGauge, std::move(labels), std::move(read));
}

Registration Registry::add_counter_callback(std::string_view name,
                                            std::string_view help,
                                            Labels labels,
                                            Callback<double()> read) {
    return add_callback(name, help, Type::kCounter, std::move(labels), std::move(read));
}

void Registry::remove_callback(std::uint64_t id) {
    const std::lock_guard lock(mutex_);
    for (auto& [name, family] : families_) {
        for (auto at = family.series.begin(); at != family.series.end();) {
            std::erase_if(at->second.sources,
                          [id](const Series::Source& source) { return source.id == id; });
            at = at->second.is_empty() ? family.series.erase(at) : std::next(at);
        }
    }
}

std::string Registry::expose(MonotonicTime now) {
    const std::lock_guard lock(mutex_);
    std::string text;
    TextWriter writer(text);
    for (auto& [name, family] : families_) {
        if (family.series.empty()) {
            continue;
        }
        writer.begin_family(name, family.type_name(), family.help);
        for (auto& [labels, one] : family.series) {
            family.expose_series(writer, labels, one, now);
        }
    }
    return text;
}

Samples Registry::read(MonotonicTime now) {
    const std::lock_guard lock(mutex_);
    Samples samples;
    for (auto& [name, family] : families_) {
        for (auto& [labels, one] : family.series) {
            if (family.type == Type::kSummary) {
                const HistogramSnapshot recent = one.window(one.merged(), now);
                for (const auto& [label, quantile] : quantiles_of(recent, one.unit)) {
                    samples.emplace(name + series_labels(labels, label), quantile);
                }
            } else if (family.type != Type::kHistogram) {
                samples.emplace(name + series_labels(labels, ""), one.number());
            }
        }
    }
    return samples;
}

double Registry::value(std::string_view name, const Labels& labels) {
    const std::lock_guard lock(mutex_);
    const auto family = families_.find(name);
    if (family == families_.end()) {
        return 0;
    }
    const auto one = family->second.series.find(label_text(labels));
    return one == family->second.series.end() ? 0 : one->second.number();
}

}  // namespace kvstore::metrics
