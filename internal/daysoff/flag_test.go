package daysoff

import (
	"fmt"
	"strings"
	"testing"
)

func TestFlagColumns(t *testing.T) {
	t.Parallel()
	for _, c := range [][3]string{
		{"is_holiday", "true", "false"},
		{"IsHoliday", "Y", "N"},
		{"Holiday?", "Yes", "No"},
		{"Public holiday", "1", "0"},
		{"Day off", "x", ""},
		{"Holiday", "x", "-"},
		{"Feiertag", "WAHR", "FALSCH"},
		{"holiday_flag", "t", "f"},
		{"Working day", "no", "yes"},
		{"is_business_day", "FALSE", "TRUE"},
		{"Not a holiday", "0", "1"},
	} {
		expect(t, fmt.Sprintf("Date,%s\n2030-01-01,%s\n2030-01-02,%s", c[0], c[1], c[2]), Options{}, "2030-01-01", "")
		expect(t, fmt.Sprintf("%s;Date;Name\n%s;2030-01-01;New Year\n%s;2030-01-02;Other", c[0], c[1], c[2]), Options{}, newYear, "")
	}
	expect(t, "西元日期,星期,是否放假,備註\n20300101,二,2,New Year\n20300102,三,0,", Options{}, newYear, "星期")
	expect(t, "Date,Holiday\n2030-01-01,New Year\n2030-05-01,", Options{}, newYear+"\n2030-05-01", "")
	expect(t, "Date,Name,Holiday\n2030-01-01,New Year,yes\n2030-02-14,Valentine's Day,", Options{}, newYear, "")
	expect(t, "Date,Name,Fixed\n2030-01-01,New Year,false", Options{}, newYear, "Fixed")
}

func TestUnclearFlagsAreRejected(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"date,is_holiday\n2030-01-01,half":                  `file:2: the column "is_holiday" has the value "half"`,
		"date,workday\n2030-01-01,":                         `the column "workday" has the value ""`,
		"date,is_holiday,is_workday\n2030-01-05,no,no":      "disagree",
		"2030-01-01,true\n2030-01-02,false":                 `file:2: "false" may mean`,
		"2030-01-01 yes\n2030-01-02 no":                     `file:2: "no" may mean`,
		"jour,férié\n2030-01-01,oui\n2030-01-02,non":        `file:3: "non" may mean`,
		"date,name,libre\n2030-01-01,a,1\n2030-01-02,,0":    `file:3: "0" may mean`,
		"date,kind\n" + january("H", "W"):                   "a row for every day",
		"date,holiday\n" + january("New Year", ""):          "a row for every day",
		"date,name,kind\n" + january("New Year,H", "Day,W"): "a row for every day",
		january("H", "W"):                                   "a row for every day",
	} {
		expect(t, text, Options{}, "", want)
	}
}

// january returns a row for each day of a month, in which only the first day differs.
func january(first, others string) string {
	text := "2030-01-01," + first + "\n"
	for day := 2; day <= 31; day++ {
		text += fmt.Sprintf("2030-01-%02d,%s\n", day, others)
	}
	return text
}

func TestTablesWithEveryDay(t *testing.T) {
	t.Parallel()
	expect(t, "date,name,type\n"+january("New Year,Holiday", ",Not a holiday"), Options{}, newYear, "type")
	expect(t, january("New Year", "working day"), Options{}, newYear, "left out")
	expect(t, january("New Year", "W"), Options{Include: []string{"year"}}, newYear, "")
	closed := january("closed", "closed")
	expect(t, closed, Options{}, strings.TrimSpace(strings.ReplaceAll(closed, ",", " ")), "")
}

func TestDatesWithoutSeparators(t *testing.T) {
	t.Parallel()
	expect(t, "_id,Date,Holiday Name\n0,20300101,New Year", Options{}, newYear, "_id")
	expect(t, "20300101 New Year\n20301224..20301226\n20300801-20300802", Options{}, newYear+"\n2030-08-01..2030-08-02\n2030-12-24..2030-12-26", "")
	expect(t, "20300230", Options{}, "", "not a valid date")
	expect(t, "20122030", Options{}, "", "not a valid date")
	expect(t, "01022030", Options{}, "", "no date in a known format")
	expect(t, "203001011", Options{}, "", "no date in a known format")
}
